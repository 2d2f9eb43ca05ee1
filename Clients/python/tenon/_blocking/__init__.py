"""The driver for threads: each call runs a coroutine of the core to its end."""
