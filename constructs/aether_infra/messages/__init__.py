"""The parts of messages that all packages share, and how commands report their progress."""
