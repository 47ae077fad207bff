"""What exists only for earlier releases. Each module names the releases that it serves.

This is the lowest layer. Such code that needs a higher one is in that package, in a module named `compat_*.py`.
"""
