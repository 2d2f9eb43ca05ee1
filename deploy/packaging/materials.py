"""Writes the list of materials (CycloneDX) and the copyright file of a build.

usage: materials.py ROOT CHECKOUTS VERSION FOLDER [PACKAGE...]

The packages are those that libcurl needs, which the image contains.
"""

import json
import pathlib
import platform
import re
import subprocess
import sys

# The shared libraries, by their Debian packages.
LIBRARIES = {
    "libc6": "LGPL-2.1-or-later", "libssl3": "Apache-2.0", "liblz4-1": "BSD-2-Clause",
    "libexpat1": "MIT", "libcurl4": "curl",
    "libstdc++6": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "libgcc-s1": "GPL-3.0-or-later WITH GCC-exception-3.1",
}
SWIFT_LICENCE = "Apache-2.0 WITH Swift-exception"


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def component(name, version, licence, purl):
    return {"type": "library", "name": name, "version": version, "purl": purl,
            "licenses": [{"expression": licence}]}


def licence_of(folder):
    """Stops at an unknown licence, because a person must judge it."""
    text = next(folder.glob("LICENSE*")).read_text()
    if "Apache License" not in text:
        sys.exit(f"package: {folder.name} has an unknown licence: add it to materials.py")
    return SWIFT_LICENCE if "Runtime Library Exception" in text else "Apache-2.0"


def package(pin, checkouts):
    state = pin["state"]
    place = pin["location"].removeprefix("https://").removesuffix(".git")
    found = component(
        pin["identity"], state["version"], licence_of(checkouts / pin["identity"]),
        f"pkg:swift/{place}@{state['version']}")
    return found | {"properties": [{"name": "commit", "value": state["revision"]}]}


def runtime():
    version = re.search(r"Swift version (\S+)", output("swift", "--version"))[1]
    # Foundation contains ICU.
    return component(
        "swift-runtime", version, f"{SWIFT_LICENCE} AND Unicode-3.0",
        f"pkg:github/swiftlang/swift@swift-{version}-RELEASE")


def library(name):
    """Finds the installed package, which newer systems name with the suffix t64."""
    native = output("dpkg", "--print-architecture").strip()
    fields = "${db:Status-Status} ${Architecture} ${Package} ${Version}\n"
    system = platform.freedesktop_os_release()["ID"]
    for line in output("dpkg-query", "--show", f"--showformat={fields}").splitlines():
        status, architecture, found, version = line.split(" ")
        if (status, architecture) == ("installed", native) and found in (name, f"{name}t64"):
            return component(found, version, LIBRARIES[name], f"pkg:deb/{system}/{found}@{version}")
    sys.exit(f"package: neither {name} nor {name}t64 is installed: install one of them")


def library_of_curl(name: str) -> dict[str, object]:
    """Points to the package's own notice, because the libraries differ between systems."""
    native = output("dpkg", "--print-architecture").strip()
    version = output("dpkg-query", "--show", "--showformat=${Version}", f"{name}:{native}")
    purl = f"pkg:deb/{platform.freedesktop_os_release()['ID']}/{name}@{version}"
    return {"type": "library", "name": name, "version": version, "purl": purl,
            "licenses": [{"license": {"name": f"see /usr/share/doc/{name}/copyright"}}]}


def copyright_text(linked, checkouts):
    lines = [
        "Copyright 2026 The Tenon authors.",
        "Tenon has the licence Apache-2.0: see /usr/share/common-licenses/Apache-2.0.", "",
        "The program contains these libraries:", ""]
    lines += [f"  {item['name']}: {item['licenses'][0]['expression']}" for item in linked]
    # Some packages contain the code of others, with licences of their own.
    for pattern in "*/NOTICE*", "*/Sources/*/LICENSE*":
        for path in sorted(checkouts.glob(pattern)):
            name = path.relative_to(checkouts)
            lines += ["", f"== {name}", "", path.read_text().strip()]
    return "\n".join(lines) + "\n"


def main(root, checkouts, version, folder, curl_packages):
    pins = json.loads((root / "Package.resolved").read_text())["pins"]
    linked = [package(pin, checkouts) for pin in pins] + [runtime()]
    tenon = component("tenon", version, "Apache-2.0", f"pkg:generic/tenon@{version}")
    libraries = [library(name) for name in LIBRARIES] + [
        library_of_curl(name) for name in curl_packages
        if name.removesuffix("t64") not in LIBRARIES]
    materials = {
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": tenon | {"type": "application"}},
        "components": linked + libraries}
    (folder / "materials.cdx.json").write_text(json.dumps(materials, indent=2) + "\n")
    (folder / "copyright").write_text(copyright_text(linked, checkouts))


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:3]), sys.argv[3], pathlib.Path(sys.argv[4]), sys.argv[5:])
