"""The long-running services, each in one module or package. They receive their drivers through their constructors.

No service imports another. Each is a synchronous loop with one public `step()`, so that the simulator can run the same
code.
"""
