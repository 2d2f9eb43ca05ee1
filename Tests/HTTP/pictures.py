"""Takes the pictures of the console and the reports in Docs/Images, during `tenon drill run city-loss`."""

import os
import pathlib
import shutil
from urllib.error import HTTPError

from browser import LOOKS, SCREENS, Browser
from cluster import ROOT, HTTPCluster
from commands import eventually
from test_console import read_metrics, standby_origin

# With ALL_LOOKS=FOLDER, all screens in all looks go to that folder as well, for a review.
REVIEW = os.environ.get("ALL_LOOKS")


def take_all(browser):
    for look in LOOKS:
        browser.look(look)
        for screen in SCREENS:
            browser.show(screen)
            eventually(lambda: "Asking the nodes" not in browser.text)
            if look == "light" or screen == "overview":
                browser.take(ROOT / f"Docs/Images/console-{screen}{'' if look == 'light' else '-' + look}.png")
            if REVIEW:
                browser.take(pathlib.Path(REVIEW) / f"{screen}-{look}.png")


def take_reports(cluster, browser):
    """Takes the README's drawing, and both pages down to their second sections."""
    shutil.copy(cluster.folder / "drill.svg", ROOT / "Docs/Images/city-loss.svg")
    cluster.tenon("verify")
    cluster.tenon("report", "--output", cluster.folder / "state.html")
    for name in "drill", "state":
        page = cluster.folder / f"{name}.html"
        browser.get(page.as_uri())
        end = browser.find_elements("tag name", "section")[1].location["y"]
        browser.take(ROOT / f"Docs/Images/{name}-report.png", x=130, width=940, height=end)
        if REVIEW:
            shutil.copy(page, REVIEW)


def take_standby(browser: Browser) -> None:
    """Takes the headline of a standby, and the picture of its pair."""
    with HTTPCluster("--standby") as pair:
        origin = standby_origin(pair)
        eventually(lambda: read_metrics(origin, pair.monitor), despite=(HTTPError,))
        browser.look("light")
        browser.open(f"{origin}/console#token={pair.monitor}", "equal to the primary")
        end = browser.find_element("class name", "tiles").location["y"]
        browser.take(ROOT / "Docs/Images/console-standby.png", height=end)


def main(cluster, browser):
    cluster.tenon("keyspace", "create", "accounts", "--survive", "city")
    for border in "2", "4", "6", "8":
        cluster.tenon("tablet", "split", "accounts", "--at", border)
    for prefix, count in zip("13579", (40, 90, 60, 120, 70)):
        cluster.tenon("bench", "--keyspace", "accounts", "--key-prefix", prefix, "--workload", "get",
                      "--keys", count * 10, "--value-size", 20000, "--clients", 16, "--seconds", 1, "--keep-keys")
    cluster.tenon("drill", "run", "leader-kill", "--dir", cluster.folder, "--rounds", 1, "--injection", "kill")
    drill = ["drill", "run", "city-loss", "--dir", cluster.folder, "--rounds", 1]
    cluster.tenon(*drill, "--report", cluster.folder / "drill.json")
    take_reports(cluster, browser)
    running = cluster.background(*drill, "--seconds", 40, "--injection", "kill")
    try:
        browser.open(cluster.tenon("console", "--node", "n5"), "nodes up")
        browser.expect("silent for 8", 120)
        browser.show("keyspaces")
        browser.press("n5")
        browser.expect("would stop")
        take_all(browser)
    finally:
        assert running.wait() == 0, "the drill has failed"


cluster = HTTPCluster("--topology", ROOT / "deploy/topologies/2-2-1.json", "--enable-fault-injection",
                  "--serve-option", "memtable-bytes=4194304")
try:
    with Browser() as browser:
        main(cluster, browser)
        take_standby(browser)
finally:
    cluster.stop()
