"""Builds the wheel and the source archive of the package: PEP 517, with the standard library alone."""

import base64
import hashlib
import io
import pathlib
import re
import stat
import tarfile
import zipfile
from typing import Any, Collection, Dict, Optional, Sequence

TOP = pathlib.Path(__file__).resolve().parent
FILES = sorted([*TOP.glob("dexlock/*.py"), TOP / "dexlock/py.typed"])
SOURCES = [*FILES, TOP / "LICENSE", TOP / "README.md", TOP / "build_package.py", TOP / "pyproject.toml"]
EPOCH = (1980, 1, 1, 0, 0, 0)  # the same files make the same archive

WHEEL = """\
Wheel-Version: 1.0
Generator: dexlock
Root-Is-Purelib: %s
"""


def version() -> str:
    found = re.search('^__version__ = "(.+)"$', (TOP / "dexlock/__init__.py").read_text(), re.MULTILINE)
    assert found is not None
    return found.group(1)


def metadata() -> str:
    return """\
Metadata-Version: 2.1
Name: dexlock
Version: %s
Summary: Locks that hold on many hosts at once
License: MIT
License-File: LICENSE
Requires-Python: >=3.9
Classifier: Operating System :: POSIX :: Linux
Classifier: Typing :: Typed
Description-Content-Type: text/markdown

%s""" % (version(), (TOP / "README.md").read_text())


def modules() -> Dict[str, bytes]:
    return {str(path.relative_to(TOP)): path.read_bytes() for path in FILES}


def build_wheel(wheel_directory: str, config_settings: Optional[Dict[str, Any]] = None,
                metadata_directory: Optional[str] = None) -> str:
    return write_wheel(wheel_directory, modules())


def build_editable(wheel_directory: str, config_settings: Optional[Dict[str, Any]] = None,
                   metadata_directory: Optional[str] = None) -> str:
    """Builds the wheel for `pip install -e` (PEP 660), which only adds this directory to the module path."""
    return write_wheel(wheel_directory, {"dexlock.pth": bytes(TOP) + b"\n"})


def write_wheel(wheel_directory: str, contents: Dict[str, bytes], platforms: Sequence[str] = ("any",),
                executables: Collection[str] = (), level: Optional[int] = None) -> str:
    """packaging/release passes the optional arguments, for a wheel that contains the dex-lock program."""
    info = "dexlock-%s.dist-info" % version()
    contents[info + "/LICENSE"] = (TOP / "LICENSE").read_bytes()
    contents[info + "/METADATA"] = metadata().encode()
    tags = "".join("Tag: py3-none-%s\n" % platform for platform in platforms)
    contents[info + "/WHEEL"] = (WHEEL % ("true" if "any" in platforms else "false") + tags).encode()
    record = ""
    for name, data in contents.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        record += "%s,sha256=%s,%d\n" % (name, digest, len(data))
    contents[info + "/RECORD"] = (record + info + "/RECORD,,\n").encode()
    wheel = "dexlock-%s-py3-none-%s.whl" % (version(), ".".join(sorted(platforms)))
    with zipfile.ZipFile(pathlib.Path(wheel_directory, wheel), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in contents.items():
            entry = zipfile.ZipInfo(name, EPOCH)
            entry.external_attr = (stat.S_IFREG | (0o755 if name in executables else 0o644)) << 16
            entry.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(entry, data, compresslevel=level)
    return wheel


def build_sdist(sdist_directory: str, config_settings: Optional[Dict[str, Any]] = None) -> str:
    top = "dexlock-" + version()
    contents = {str(path.relative_to(TOP)): path.read_bytes() for path in SOURCES}
    contents["PKG-INFO"] = metadata().encode()
    with tarfile.open(pathlib.Path(sdist_directory, top + ".tar.gz"), "w:gz", format=tarfile.PAX_FORMAT) as archive:
        for name, data in contents.items():
            entry = tarfile.TarInfo(top + "/" + name)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return top + ".tar.gz"
