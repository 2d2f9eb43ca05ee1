"""The rules of a client, without input or output.

The rules are coroutines that wait only for a `Runtime` and for a `Link` to each node.
The runtime of asyncio suspends them. The runtime of threads blocks, so there a coroutine ends in its first step.
A mutex guards only statements that do not wait, so the same code is safe for threads and for tasks.
"""
