"""Opens a link of `tenon console` in Chromium, and prints the text of two screens as JSON.

usage: read_console.py LINK WORD    waits until the screen Load has WORD
"""

import json
import os
import sys
from pathlib import Path

from browser import Browser

link, word = sys.argv[1:]
texts = {}
with Browser() as browser:
    browser.open(link, "nodes up")
    for screen, expected in ("overview", "Next:"), ("load", word):
        browser.show(screen)
        browser.expect(expected)
        texts[screen] = browser.text
        if folder := os.environ.get("TENON_PICTURES"):
            browser.take(Path(folder) / f"deployed-{screen}.png")
print(json.dumps(texts))
