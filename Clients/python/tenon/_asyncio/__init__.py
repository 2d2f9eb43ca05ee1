"""The driver for asyncio: each call awaits a coroutine of the core."""
