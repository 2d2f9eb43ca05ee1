"""Lets a test use the Python library of this checkout in its own process."""

import importlib
import sys

from conductor import SOURCES

sys.path.insert(0, str(SOURCES["Python"]))
tenon = importlib.import_module("tenon")
