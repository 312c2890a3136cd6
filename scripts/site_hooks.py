# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that let the same Markdown work in a checkout and on the site.

MkDocs sees only docs/. Each file outside it that a page links to becomes a page under repository/, so that the site
needs no address of a hosted repository. A directory shows its README, or else the names of its files.

The build fails if the site would load anything from another host, or show a Mermaid diagram as text.
"""

import os
import re
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

from mkdocs.exceptions import PluginError  # type: ignore[import-not-found]
from mkdocs.structure.files import File  # type: ignore[import-not-found]

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
# Code comes first, so that what looks like a link inside it is passed over.
LINK = re.compile(r"^```.*?^```|`[^`\n]*`|(?<=\]\()(?P<path>[^()\s#:]+)(?=[#)])", re.MULTILINE | re.DOTALL)
# Python-Markdown would take the comment that ends a generated table for one more row.
COMMENT = re.compile(r"^<!--.*-->$", re.MULTILINE)
# A fence may be indented or quoted, and may give its language as {.mermaid}.
MERMAID = re.compile(r"^[ \t>]*(?:`{3,}|~{3,})[ {.]*mermaid\b", re.MULTILINE | re.IGNORECASE)
# The theme's script can fetch Mermaid, a polyfill for old browsers, and a repository's stars on GitHub or GitLab.
THEME_REQUESTS = re.compile(r"https://(?:unpkg\.com|api\.github\.com|\$\{\w+\}/api/v4)/")
# w3.org only names XML namespaces. Without a scheme, a dot tells a host from a comment.
ADDRESS = r"((?:(?:https?|wss?)://|//(?=[\w-]+\.\w))(?!www\.w3\.org/)[^\s\"'`)]+)"
IN_ATTRIBUTE = re.compile(rf"(?:^|[\s,=(\"']){ADDRESS}", re.IGNORECASE)
IN_CODE = re.compile(rf"(?:[\"'`]|url\(\s*){ADDRESS}", re.IGNORECASE)


def target_of(source: Path, link: str) -> Path:
    target = (source.parent / link).resolve()
    return target / "README.md" if (target / "README.md").exists() else target


def site_path(source: Path) -> str:
    if source.is_relative_to(DOCS):
        return str(source.relative_to(DOCS))
    # MkDocs skips names that begin with a dot.
    path = f"repository/{source.relative_to(ROOT)}".replace("/.", "/")
    return path if source.suffix == ".md" else f"{path}.md"


def with_site_links(source: Path, text: str) -> str:
    def relink(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        return os.path.relpath(site_path(target_of(source, match["path"])), Path(site_path(source)).parent)

    return LINK.sub(relink, COMMENT.sub("", text))


def page_of(source: Path) -> str:
    if source.suffix == ".md":
        return with_site_links(source, source.read_text())
    text = "\n".join(sorted(os.listdir(source))) if source.is_dir() else source.read_text()
    language = {".h": "cpp", ".cc": "cpp", ".yml": "yaml"}.get(source.suffix, source.suffix[1:])
    return f"---\nsearch:\n  exclude: true\n---\n# {source.relative_to(ROOT)}\n\n````{language}\n{text}\n````\n"


def on_files(files: Any, config: Any) -> None:
    unread = sorted(DOCS.rglob("*.md"))
    while unread:
        source = unread.pop()
        for link in filter(None, LINK.findall(source.read_text())):
            target = target_of(source, link)
            # MkDocs reports the links to missing files.
            if target.exists() and not target.is_relative_to(DOCS) and site_path(target) not in files.src_uris:
                files.append(File.generated(config, site_path(target), content=page_of(target)))
                if target.suffix == ".md":
                    unread.append(target)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    if MERMAID.search(markdown):
        raise PluginError(f"{page.file.src_uri}: the site shows Mermaid as text; draw it in docs/pictures/draw")
    return markdown if page.file.generated_by else with_site_links(DOCS / page.file.src_uri, markdown)


class RemoteLoads(HTMLParser):
    """Collects the addresses on other hosts that a page or picture loads. A link loads nothing."""

    def __init__(self) -> None:
        super().__init__()
        self.addresses: list[str] = []
        self._in_code = False

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self._in_code = tag in ("script", "style")
        is_link = tag == "a" or ("rel", "canonical") in attrs
        for name, value in attrs:
            if name not in ("alt", "title") and not (is_link and name == "href"):
                self.addresses += IN_ATTRIBUTE.findall(value or "")

    def handle_endtag(self, tag: str) -> None:
        self._in_code = False

    def handle_data(self, data: str) -> None:
        if self._in_code:
            self.addresses += IN_CODE.findall(data)


def remote_loads(file: Path) -> list[str]:
    if file.suffix in (".html", ".svg"):
        parser = RemoteLoads()
        parser.feed(file.read_text())
        return parser.addresses
    return IN_CODE.findall(file.read_text()) if file.suffix in (".js", ".mjs", ".css") else []


def on_post_build(config: Any) -> None:
    site = Path(config.site_dir)
    for script in site.glob("assets/javascripts/bundle.*.js"):
        script.write_text(THEME_REQUESTS.sub("about:invalid#", script.read_text()))
    found = [f"{file.relative_to(site)}: {url}" for file in sorted(site.rglob("*.*")) for url in remote_loads(file)]
    if found:
        raise PluginError("the site must load nothing from another host:\n" + "\n".join(found))
