// # TenonNodeSettings
//
// ## Purpose
//
// This module has the settings with which a node starts. Every part of a node reads them, and no
// part changes them.
//
// ## Invariants
//
// - A node starts only with settings that `validate()` has accepted.
//
// ## Where to read first
//
// - `NodeConfiguration.swift`: each setting, with its unit and its bounds.
