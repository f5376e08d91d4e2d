"""The archive of the shell client, which suits every system."""

import io
import pathlib
import posixpath
import re
import tarfile

from .sources import File, Release, below, source, sources, timestamp

GUIDE = "docs/shell-client.md"
REFERENCE = "docs/reference/shell-client.md"
README_END = """
## Check this machine

Run `sh verify-port --client conf` to check the client and your gateways, or `sh verify-port --server` to check
this machine as a lock server. The pages under `docs/` are in the source and in the archives for Linux.
"""


def _page(path: str) -> str:
    """The other pages are not in the archive, so links to them become plain references."""
    def rewrite(link: re.Match) -> str:
        text, file, anchor = link.groups()
        target = posixpath.normpath(posixpath.join(posixpath.dirname(path), file))
        if target in (GUIDE, REFERENCE):
            return "[%s](%s)" % (text, anchor) if anchor else text
        return "%s (%s)" % (text, target)

    return re.sub(r"\[([^\]]+)\]\(([\w/.-]+\.md)([^)]*)\)", rewrite, source(path).data.decode())


def _readme() -> File:
    return File((_page(GUIDE) + README_END + "\n" + _page(REFERENCE)).encode())


def archive(release: Release) -> pathlib.Path:
    """Old systems lack gzip and the newer tar formats, and some file systems lack links, so this uses none of them."""
    tree = {"LICENSE": source("LICENSE"), "README.md": _readme(), "verify-port": source("tests/verify-port", 0o755),
            **sources("tests/platforms", "port/*.sh"),
            **below("lib/store", sources("src/client/backends/ssh/shell", "*.sh")),
            **below("lib", sources("bindings/sh/lib", "*.sh")), **below("conf", sources("conf", "*.sample"))}
    for directory in ("bin", "compat"):
        commands = sources("bindings/sh/" + directory, "*")
        tree.update({directory + "/" + name: File(file.data, 0o755) for name, file in commands.items()})
    name = "dex-lock-sh-" + release.version
    path = release.output / (name + ".tar")
    with tarfile.open(path, "w", format=tarfile.USTAR_FORMAT) as tar:
        for member, file in sorted(below(name, tree).items()):
            entry = tarfile.TarInfo(member)
            entry.size, entry.mode, entry.mtime = len(file.data), file.mode, timestamp()
            tar.addfile(entry, io.BytesIO(file.data))
    return path
