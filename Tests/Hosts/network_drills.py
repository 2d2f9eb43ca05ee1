"""Chooses and judges the parts of deploy/drills/network."""

import argparse
import signal
import subprocess
import sys
from collections.abc import Callable
from functools import partial

import broken_paths
import two_cities
from figures import Elections, Figures
from slow_lines import catch_up, deep_buffer, far_cities, full_line, slow_upload

RUNS: dict[str, Callable[[float], Figures]] = {
    "silent-city": broken_paths.silent_city,
    "full-line/20": partial(full_line, megabits=20),
    "full-line/100": partial(full_line, megabits=100),
    "full-line/deep": deep_buffer,
    "full-line/upload": slow_upload,
    "catch-up/log": partial(catch_up, by_snapshot=False),
    "catch-up/snapshot": partial(catch_up, by_snapshot=True),
    "firewall": broken_paths.firewall,
    "black-hole": broken_paths.black_hole,
    "one-address/haproxy": broken_paths.haproxy,
    "one-address/hidden-leader": broken_paths.hidden_leader,
    "first-address": broken_paths.first_address,
    "ipv6": broken_paths.ipv6,
    "far-cities/250": partial(far_cities, round_trip_ms=250, seconds=300, target=None),
    "far-cities/30": partial(far_cities, round_trip_ms=30, seconds=20, target=0.7),
    "two-cities/switch-over": two_cities.switch_over,
    "two-cities/remote-lost": two_cities.remote_lost,
    "two-cities/main-destroyed": two_cities.main_destroyed,
}


def passes(name: str, scale: float) -> bool:
    print(name)
    verdicts = set()
    try:
        for figure in RUNS[name](scale):
            print(f"  {figure}")
            verdicts.add(figure.verdict)
    except (AssertionError, subprocess.TimeoutExpired) as error:
        print(f"  FAILED {error}")
        return False
    return "FAILED" not in verdicts


def control_fails(scale: float) -> bool:
    """Only elections count, so a cluster that does not even start proves nothing."""
    print("full-line/20 without flow control")
    for figure in full_line(scale, megabits=20, plant="flowControlOff"):
        print(f"  {figure}")
        if figure.title.startswith(Elections.TITLE) and figure.verdict == "FAILED":
            print("the control has failed, as it must")
            return True
    print("VOID: nodes without flow control have kept their leaders")
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="deploy/drills/network", allow_abbrev=False)
    parser.add_argument("--short", dest="scale", action="store_const", const=1 / 6, default=1)
    parser.add_argument("--negative-control", action="store_true")
    parser.add_argument("parts", nargs="*")
    options = parser.parse_intermixed_args()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda caught, _: sys.exit(128 + caught))
    if options.negative_control:
        if options.parts not in ([], ["full-line"]):
            parser.error("only full-line has a negative control")
        return 0 if control_fails(options.scale) else 1
    names = []
    for part in options.parts or RUNS:
        if not (found := [name for name in RUNS if part in (name, name.split("/")[0])]):
            parser.error(f"unknown part {part}: use {', '.join(RUNS)}")
        names += found
    failed = [name for name in names if not passes(name, options.scale)]
    print(f"FAILED: {', '.join(failed)}" if failed else "PASSED")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
