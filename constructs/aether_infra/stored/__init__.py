"""Opens what earlier releases have stored. Each module names the releases whose data it reads.

This is the lowest layer. Such code that needs a higher one is in that package, in a module named `stored_*.py`.
"""
