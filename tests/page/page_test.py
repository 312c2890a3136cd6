# SPDX-License-Identifier: Apache-2.0
"""A browser in front of a server: what the tests of the page share."""
import pathlib
import re
import shutil
import unittest

from playwright.sync_api import expect, sync_playwright

from page_server import PageServer, Recorded

PICTURES = pathlib.Path(__file__).resolve().parent.parent.parent / "build/page-failures"
PATIENCE_MS = 120000  # how long something that must happen may take on a busy machine
PHONE = {"width": 390, "height": 800}
JOB = "fashion-lenet"  # of recorded.json: it trains


class PageTest(unittest.TestCase):
    """Each test has a server of its own, and a page that may neither complain nor ask anybody else."""

    @classmethod
    def setUpClass(cls):
        expect.set_options(timeout=PATIENCE_MS)
        cls.playwright = sync_playwright().start()
        cls.addClassCleanup(cls.playwright.stop)
        cls.browser = cls.playwright.chromium.launch(executable_path=shutil.which("chromium"))
        cls.addClassCleanup(cls.browser.close)

    def setUp(self):
        self.cluster = Recorded()
        self.server = PageServer(self.cluster)
        self.addCleanup(self.server.stop)
        self.complaints = []
        self.may_fail_to_load = False  # set by a test whose server refuses something or goes away

    def open(self, address="", viewport=None, **options):
        """A page in a fresh browser profile. `options` as of Playwright's new_context."""
        # Without a GPU, animations take the processor that the tests need.
        options = {"reduced_motion": "reduce", **options}
        context = self.browser.new_context(viewport=viewport or {"width": 1280, "height": 900}, **options)
        self.addCleanup(context.close)
        context.set_default_timeout(PATIENCE_MS)
        page = context.new_page()
        page.on("pageerror", lambda error: self.complaints.append(f"exception: {error}"))
        page.on("console", lambda message: self.complain(message.type, message.text))
        page.on("request", lambda request: request.url.startswith(self.server.url) or self.complaints.append(f"asked {request.url}"))
        self.addCleanup(self.keep_picture, page)
        page.goto(self.server.url + address)
        return page

    def open_report(self, html, **options):
        page = self.open(**options)
        page.goto("about:blank")
        page.on("request", lambda request: self.complaints.append(f"a report asked {request.url}"))
        page.set_content(html)
        return page

    def complain(self, kind, text):
        if kind in ("error", "warning") and not (self.may_fail_to_load and text.startswith("Failed to load resource")):
            self.complaints.append(f"{kind}: {text}")

    def keep_picture(self, page):
        if not self._outcome.success:  # unittest has no other way to know it before the page is closed
            PICTURES.mkdir(parents=True, exist_ok=True)
            page.screenshot(path=PICTURES / f"{self.id().split('.', 1)[1]}.png", full_page=True)

    def tearDown(self):
        self.assertEqual(self.complaints, [])

    def show(self, page, view):
        """Loads it anew: after a change of the fragment alone, the view before would stand there for a moment."""
        page.goto("about:blank")
        page.goto(self.server.url + view)
        expect(page.locator("main .card:visible").first).to_be_visible()
        if view.endswith(JOB):
            expect(page.locator(".chart .line").first).to_have_attribute("d", re.compile("L"))

    def open_job(self, name=JOB, **options):
        """The page of a job, with what the server knows about it."""
        page = self.open(f"#/jobs/{name}", **options)
        expect(page.locator("h1")).to_have_text(name)
        expect(page.get_by_role("heading", name="Settings")).to_be_visible()
        return page
