"""An event loop with a virtual clock, which jumps to the next timer whenever all tasks are waiting.

It is for code without real I/O: file descriptors are only polled when no timer is pending.
"""

import asyncio
import selectors
from collections.abc import Callable, Coroutine
from typing import Any


class _Selector(selectors.DefaultSelector):
    now = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is None:
            return super().select(None)
        self.now += max(timeout, 0)
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.virtual_selector = _Selector()
        super().__init__(self.virtual_selector)

    def run_in_executor[T](self, _: Any, func: Callable[..., T], *args: Any) -> asyncio.Future[T]:  # type: ignore[override]
        """Call the function in the loop's thread, so that no virtual time passes."""

        async def call() -> T:
            return func(*args)

        return self.create_task(call())

    def time(self) -> float:
        return self.virtual_selector.now


def run[T](main: Callable[[], Coroutine[Any, Any, T]]) -> T:
    """Run a coroutine function in virtual time."""
    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        return runner.run(main())
