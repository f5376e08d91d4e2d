"""The archive, the wheel and the npm package."""

import gzip
import io
import json
import pathlib
import sys
import tarfile
from typing import List

from .programs import ARCHITECTURES, Program
from .sources import TOP, File, Release, Tree, below, listed_documents, source, sources, timestamp

sys.path.append(str(TOP / "bindings/python"))
import build_package  # noqa: E402

LINKS = ("get-lock", "init-lock", "lock-server-init", "release-lock", "show-lock")
NOTICES = "THIRD-PARTY-NOTICES"
# A static program needs no C library, so one wheel serves systems with glibc and with musl.
WHEEL_PLATFORMS = ("manylinux2014", "manylinux_2_17", "musllinux_1_1")


def installation(program: Program, manual: Tree) -> Tree:
    """Returns the files below a prefix, in the places where `cmake --install` puts them."""
    documents = {**listed_documents(), NOTICES: program.notices, **sources("packaging", "systemd/*.service"),
                 **sources("packaging", "Containerfile")}
    tree = {"bin/dex-lock": program.file, **below("share", manual), **below("share/doc/dex-lock", documents)}
    for link in LINKS:
        tree["bin/" + link] = tree["share/bash-completion/completions/" + link] = File(link="dex-lock")
        tree["share/fish/vendor_completions.d/%s.fish" % link] = File(link="dex-lock.fish")
    return tree


def archive(release: Release, program: Program, installed: Tree) -> pathlib.Path:
    name = "dex-lock-%s-linux-%s" % (release.version, program.machine)
    return _write_tar(release, name + ".tar.gz", below(name, installed))


def wheel(release: Release, program: Program) -> pathlib.Path:
    executables = {"dexlock/" + _bundled_path(program): program.file.data,
                   "dexlock-%s.data/scripts/dex-lock" % release.version: source("packaging/launcher").data}
    contents = {**build_package.modules(), **executables,
                "dexlock-%s.dist-info/%s" % (release.version, NOTICES): program.notices.data}
    platforms = [platform + "_" + program.machine for platform in WHEEL_PLATFORMS]
    return release.output / build_package.write_wheel(str(release.output), contents, platforms, executables,
                                                      release.level)


def npm_package(release: Release, programs: List[Program]) -> pathlib.Path:
    """The package has no dependencies: anyone could register the name of a dependency that we have not published."""
    manifest = json.loads(source("bindings/node/package.json").data)
    tree = {name: source("bindings/node/" + name) for name in ("LICENSE", "README.md")}
    for pattern in manifest["files"]:
        tree.update(sources("bindings/node", pattern))
    tree["bundled/launcher"] = source("packaging/launcher", 0o755)
    for program in programs:
        path = _bundled_path(program)
        tree.update({path: program.file, path.replace("dex-lock", NOTICES): program.notices})
    del manifest["scripts"]
    # Without preferUnplugged, Yarn would leave the program inside a zip file.
    manifest.update(bin={"dex-lock": "bundled/launcher"}, files=[*manifest["files"], "bundled"], preferUnplugged=True)
    suffix = ""
    if len(programs) == 1:
        cpu = ARCHITECTURES[programs[0].machine].npm
        manifest.update(os=["linux"], cpu=[cpu])
        suffix = "-linux-" + cpu
    tree["package.json"] = File(json.dumps(manifest, indent=2).encode() + b"\n")
    return _write_tar(release, "dexlock-%s%s.tgz" % (release.version, suffix), below("package", tree))


def _bundled_path(program: Program) -> str:
    return "bundled/Linux-%s/dex-lock" % program.machine


def _write_tar(release: Release, name: str, tree: Tree) -> pathlib.Path:
    """The archive has no entries for directories, so unpacking it leaves those of /usr/local as they are."""
    path = release.output / name
    mtime = timestamp()
    with gzip.GzipFile(path, "wb", release.level, mtime=mtime) as stream, tarfile.open(mode="w", fileobj=stream) as tar:
        for member, file in sorted(tree.items()):
            entry = tarfile.TarInfo(member)
            entry.size, entry.mode, entry.mtime, entry.linkname = len(file.data), file.mode, mtime, file.link
            entry.type = tarfile.SYMTYPE if file.link else tarfile.REGTYPE
            tar.addfile(entry, io.BytesIO(file.data))
    return path
