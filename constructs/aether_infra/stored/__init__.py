"""Opens what earlier versions of Aether Infra have stored. Each module names the versions whose data it reads.

This is the lowest layer. Such code that needs a higher one is in that package, in a module named `stored_*.py`.
"""
