"""The variables that load one of this folder's libraries into a program."""

import os
import pathlib

from e2e.harness.cluster import Failure


def variables(build: pathlib.Path, target: str) -> dict[str, str]:
    """`target` is the library's name in CMake."""
    library = (build / "e2e" / "harness" / f"lib{target}.so").resolve()
    if not library.exists():
        raise Failure(f"{library} is not there: build the target {target}")
    # LD_PRELOAD splits at spaces, which the directory may contain.
    directories = filter(None, (str(library.parent), os.environ.get("LD_LIBRARY_PATH")))
    return {"LD_PRELOAD": library.name, "LD_LIBRARY_PATH": ":".join(directories),
            "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"}


def wrapper(build: pathlib.Path, target: str) -> list[str]:
    """Returns the same as the start of a command."""
    return ["env", *(f"{name}={value}" for name, value in variables(build, target).items())]
