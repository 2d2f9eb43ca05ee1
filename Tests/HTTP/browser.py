"""Headless Chromium."""

import base64
import json
import shutil

from axe_core_python.selenium import Axe
from selenium import webdriver

from commands import PATIENCE, eventually

SCREENS = ["overview", "load", "keyspaces", "network", "tablets", "drills", "events"]
# The colour scheme and the width of each look.
LOOKS = {"light": ("light", 1200), "dark": ("dark", 1200), "phone": ("light", 390)}


class Browser(webdriver.Chrome):
    def __init__(self):
        options = webdriver.ChromeOptions()
        for argument in "--headless=new", "--no-sandbox", "--hide-scrollbars", "--lang=en-US":
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        super().__init__(options, webdriver.ChromeService(shutil.which("chromedriver")))
        self.set_script_timeout(PATIENCE)
        self.look("light")

    def look(self, name):
        scheme, width = LOOKS[name]
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": 600, "deviceScaleFactor": 1, "mobile": False})

    def open(self, url, text):
        self.get("about:blank")
        self.get(url)
        self.expect(text)

    def show(self, screen):
        self.find_element("link text", screen.title()).click()
        eventually(lambda: screen.title() in self.title)

    def press(self, text):
        self.find_element("xpath", f"//button[.='{text}']").click()

    @property
    def text(self):
        return self.execute_script("return document.body.innerText")

    def expect(self, text, seconds=PATIENCE):
        try:
            eventually(lambda: text in self.text, seconds)
        except AssertionError as error:
            raise AssertionError(f"{text!r} is missing after {seconds} s in:\n{self.text}") from error

    def take(self, path, **frame):
        """Saves a picture of the page, or of the part `frame`."""
        size = self.execute_cdp_cmd("Page.getLayoutMetrics", {})["cssContentSize"]
        clip = size | {"height": min(size["height"], 1300), "scale": 1} | frame
        picture = self.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip, "captureBeyondViewport": True})
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(base64.b64decode(picture["data"]))

    def violations(self):
        """Returns the findings of axe-core, and a finding if the page is wider than the window."""
        found = [(rule["id"], node["html"], node["failureSummary"])
                 for rule in Axe().run(self)["violations"] for node in rule["nodes"]]
        is_wide = self.execute_script("return document.documentElement.scrollWidth > innerWidth")
        return found + ["the page scrolls sideways"] * is_wide

    def requests(self):
        """Returns the URLs that were requested since the last call."""
        events = [json.loads(entry["message"])["message"] for entry in self.get_log("performance")]
        return [event["params"]["request"]["url"] for event in events
                if event["method"] == "Network.requestWillBeSent"]
