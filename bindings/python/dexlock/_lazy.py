"""Provides asyncio without importing it, so that programs that do not use it start faster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

__all__ = ["asyncio"]


class _LazyAsyncio:

    def __getattr__(self, name: str) -> Any:
        import asyncio
        self.__dict__ = vars(asyncio)  # Later lookups go straight to the module's variables.
        return getattr(asyncio, name)


if TYPE_CHECKING:
    import asyncio
else:
    asyncio = _LazyAsyncio()
