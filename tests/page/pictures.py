#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Takes the pictures of docs/page.md, of the run in recorded.json:

    build/page-tools/bin/python tests/page/pictures.py

Needs what tests/page/run has set up, and pngquant (scripts/install-deps page)."""
import pathlib
import shutil
import subprocess

from playwright.sync_api import sync_playwright

from page_server import PageServer, Recorded

FOLDER = pathlib.Path(__file__).resolve().parent.parent.parent / "docs/pictures"
JOB = "#/jobs/fashion-lenet"
# Name: address, colours, size of the window, the element of which the picture is; None: the window.
PICTURES = {
    "page-job": (JOB, "light", (1280, 1180), None),
    "page-stragglers": (JOB, "light", (1280, 900), ".chart.wide"),
    "page-jobs": ("#/jobs", "dark", (1280, 400), None),
}

# The models are half way to their partners.
PAUSE_ON_THE_WAY = """() => {
  const model = document.querySelector('.travellers .models:not([visibility])');
  const way = document.querySelector('.bows path');
  if (!model || Math.hypot(model.cx.baseVal.value - way.getPointAtLength(0).x, model.cy.baseVal.value - way.getPointAtLength(0).y) < 50) return false;
  document.querySelector('.graph button.small').click();
  return true;
}"""


def main():
    FOLDER.mkdir(exist_ok=True)
    server = PageServer(Recorded())
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        for name, (address, colours, (width, height), element) in PICTURES.items():
            page = browser.new_page(viewport={"width": width, "height": height}, color_scheme=colours)
            page.goto(server.url + address)
            page.locator(".card:visible").last.wait_for()
            if address == JOB:
                page.wait_for_function(PAUSE_ON_THE_WAY)
            file = FOLDER / f"{name}.png"
            (page.locator(element) if element else page).screenshot(path=file)
            # A palette takes a third of the room.
            subprocess.run(["pngquant", "--force", "--output", file, "--speed", "1", file], check=True)
            page.close()
        browser.close()
    server.stop()


if __name__ == "__main__":
    main()
