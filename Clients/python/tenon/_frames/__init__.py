"""The transport in binary frames, as in Docs/Reference/Frames.md. `FramesLink` is its only entrance."""
