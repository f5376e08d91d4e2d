"""The package as it is installed, and the example."""

from __future__ import annotations

import importlib.util
import os
import pathlib
import subprocess
import sys
import tarfile
import zipfile
from typing import Any

import dexlock

from place import PACKAGE, PlaceTest


def back_end() -> Any:
    spec = importlib.util.spec_from_file_location("build_package", PACKAGE / "build_package.py")
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class PackageTest(PlaceTest):

    def test_the_wheel_has_all_that_the_example_needs(self) -> None:
        wheel = self.place / back_end().build_wheel(str(self.place))
        os.environ["DATABASE_URL"] = (self.place / "lock_servers").read_text()
        example = pathlib.Path(PACKAGE, "../../examples/worker.py").read_text()
        program = "import sys; sys.path.insert(0, %r)\n%s" % (str(wheel), example)
        done = subprocess.run([sys.executable, "-I", "-c", program],
                              stdout=subprocess.PIPE, check=True)
        self.assertEqual(b"row 3 with token 1", done.stdout.splitlines()[-1])

    def test_the_source_archive_builds_the_same_wheel(self) -> None:
        with tarfile.open(self.place / back_end().build_sdist(str(self.place))) as archive:
            archive.extractall(self.place)
        unpacked = self.place / ("dexlock-" + dexlock.__version__)
        made = subprocess.run([sys.executable, "-c", "import build_package; print(build_package.build_wheel('.'))"],
                              cwd=unpacked, stdout=subprocess.PIPE, check=True).stdout.decode().strip()
        here = self.place / back_end().build_wheel(str(self.place))
        self.assertEqual(here.read_bytes(), (unpacked / made).read_bytes())

    def test_it_has_the_version_of_the_program(self) -> None:
        told = subprocess.run(["dex-lock", "--version"], stdout=subprocess.PIPE, check=True).stdout.decode().split()
        self.assertEqual(dexlock.__version__, told[-1])

    def test_the_wheel_contains_the_license(self) -> None:
        with zipfile.ZipFile(self.place / back_end().build_wheel(str(self.place))) as wheel:
            self.assertEqual((PACKAGE / "../../LICENSE").read_bytes(),
                             wheel.read("dexlock-%s.dist-info/LICENSE" % dexlock.__version__))

    def test_pip_installs_it_in_editable_mode(self) -> None:
        target = self.place / "site"
        subprocess.run([sys.executable, "-I", "-B", "-m", "pip", "install", "--quiet", "--no-index", "--target",
                        str(target), "--editable", str(PACKAGE)], check=True, stderr=subprocess.DEVNULL)
        program = "import site; site.addsitedir(%r); import dexlock; print(dexlock.__file__)" % str(target)
        found = subprocess.run([sys.executable, "-I", "-B", "-c", program], stdout=subprocess.PIPE, check=True)
        self.assertEqual(str(PACKAGE / "dexlock/__init__.py"), found.stdout.decode().strip())

    def test_a_program_with_threads_does_not_import_asyncio(self) -> None:
        program = self.python("""
import sys, dexlock
try:
    with dexlock.RLock("x"), dexlock.Lock("y", record_outcome=True):
        sys.exit(1)
except SystemExit:
    print("asyncio" in sys.modules)
""")
        self.assertEqual("False", self.said(program))
