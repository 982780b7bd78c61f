#!/usr/bin/env python3
"""Checks the client libraries against every release, or records a new release.

    check.py verify FEN [--clients DIRECTORY]
    check.py record CLIENTS RELEASE_DIRECTORY

The programs in surface/ print a library's public surface, one `PATH PREDICATE` fact per line. Released facts must still hold,
and new facts are allowed. Two predicates are special:

    PATH requires X   an obligation of the caller: it may disappear, but a released PATH must not gain one
    OLD aliases NEW   a renamed type: NEW is read as OLD in the other facts

A released test program takes ADDRESSES and FIRST_ID, and prints `right` as its last line if it passes.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The directory of each library's test program, relative to the library.
TEST_DIRECTORIES = {"python": "tests", "node": "test", "java": "src/test", "go": "suite"}
TOOLS = {"node": "npm", "java": "javac", "go": "go"}
BUILD_OUTPUT = ("node_modules", "dist", "target", "__pycache__")
PORT = 21661
TIMEOUT_SECONDS = 300


def run(command: list[str | Path], directory: Path) -> str:
    """Runs a command in a library's directory and returns its output."""
    environment = {**os.environ, "PYTHONPATH": str(directory / "src")}
    return subprocess.run(
        command, cwd=directory, env=environment, stdout=subprocess.PIPE, text=True, check=True, timeout=TIMEOUT_SECONDS
    ).stdout


def build(language: str, clients: Path, work: Path) -> Path:
    """Builds a copy of a library and returns its directory."""
    library = work / language
    shutil.copytree(clients / language, library, ignore=shutil.ignore_patterns(*BUILD_OUTPUT))
    if language == "node":
        # The package's `prepare` script compiles it.
        run(["npm", "install", "--silent", "--no-audit", "--no-fund"], library)
    if language == "java":
        run(["javac", "-d", "classes", *(library / "src/main").rglob("*.java")], library)
    return library


def read_surface(language: str, library: Path) -> set[str]:
    classes = library / "classes"
    names = [".".join(path.relative_to(classes).with_suffix("").parts) for path in classes.rglob("*.class")]
    commands: dict[str, list[str | Path]] = {
        "python": [sys.executable, HERE / "surface/python.py"],
        "node": ["node", HERE / "surface/node.mjs"],
        "java": ["java", "-cp", classes, HERE / "surface/Surface.java", *names],
        "go": ["go", "run", HERE / "surface/surface.go"],
    }
    return set(run(commands[language], library).splitlines())


def incompatibilities(released: set[str], current: set[str]) -> list[str]:
    paths = {fact.split()[0] for fact in released}
    for old, predicate, new in [fact.split(" ", 2) for fact in current if " aliases " in fact]:
        if predicate == "aliases" and old in paths and new not in paths:
            current = current | {re.sub(rf"(?<=\W){re.escape(new)}\b", old, fact) for fact in current}
    removed = [fact for fact in released - current if fact.split()[1] not in ("requires", "aliases")]
    added = [fact for fact in current - released if fact.split()[1] == "requires" and fact.split()[0] in paths]
    return [f"no longer true: {fact}" for fact in sorted(removed)] + [f"new obligation: {fact}" for fact in sorted(added)]


def run_released_test(language: str, library: Path, release: Path, arguments: list[str]) -> None:
    """Replaces the library's test program with the released one and runs it."""
    tests = TEST_DIRECTORIES[language]
    shutil.rmtree(library / tests, ignore_errors=True)
    run(["tar", "-xJf", release / "client-tests.tar.xz", "-C", library.parent, f"{language}/{tests}"], library)
    if language == "java":
        run(["javac", "-cp", "classes", "-d", "test-classes", *(library / tests).rglob("*.java")], library)
    commands = {
        "python": [sys.executable, "tests/suite.py"],
        "node": ["node", "test/suite.mjs"],
        "java": ["java", "-cp", f"classes{os.pathsep}test-classes", "fen.client.Suite"],
        "go": ["go", "run", "./suite"],
    }
    output = run([*commands[language], *arguments], library)
    if output.splitlines()[-1:] != ["right"]:
        raise subprocess.SubprocessError(f"the test program did not finish: {output!r}")


@contextmanager
def cluster(fen: Path, work: Path) -> Iterator[str]:
    """Runs three nodes on loopback and yields their client addresses."""
    log = work / "cluster.log"
    with log.open("w") as file:
        command: list[str | Path] = [fen, "dev", "--plaintext", "--data", work / "cluster", "--port", str(PORT)]
        process = subprocess.Popen(command, stdout=file, stderr=file)
    try:
        probe: list[str | Path] = [fen, "trial-balance", "--endpoint", f"127.0.0.1:{PORT}"]
        deadline = time.monotonic() + 60
        while subprocess.run(probe, capture_output=True, check=False).returncode != 0:
            if process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"the cluster did not start:\n{log.read_text()}")
            time.sleep(0.2)
        yield ",".join(f"127.0.0.1:{PORT + node}" for node in range(3))
    finally:
        process.send_signal(signal.SIGINT)
        process.wait()


def verify_library(language: str, clients: Path, work: Path, addresses: str) -> list[str]:
    releases = sorted(path.parent for path in HERE.parent.glob("*/client-tests.tar.xz"))
    assert releases, "no release has recorded its client libraries"
    failures = []
    try:
        library = build(language, clients, work)
        current = read_surface(language, library)
        for index, release in enumerate(releases):
            released = set((release / f"client-{language}.txt").read_text().splitlines())
            failures += [f"{language} {release.name}: {change}" for change in incompatibilities(released, current)]
            # Each run gets its own million ids.
            first_id = (index * len(TEST_DIRECTORIES) + list(TEST_DIRECTORIES).index(language) + 1) * 1_000_000
            run_released_test(language, library, release, [addresses, str(first_id)])
    except subprocess.SubprocessError as error:
        failures.append(f"{language}: {error}")
    return failures


def verify(fen: Path, clients: Path, work: Path) -> int:
    """Names and skips a language that is not installed. `cargo xtask clients` installs all of them first."""
    missing = [language for language, tool in TOOLS.items() if not shutil.which(tool)]
    for language in missing:
        print(f"{language}: not installed, not checked")
    languages = [language for language in TEST_DIRECTORIES if language not in missing]
    with cluster(fen, work) as addresses, ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda language: verify_library(language, clients, work, addresses), languages))
    for language, failures in zip(languages, results, strict=True):
        print("\n".join(failures) or f"{language}: compatible")
    return int(any(results))


def record(clients: Path, release: Path, work: Path) -> None:
    """Fails instead of overwriting a file, because recorded releases are frozen."""

    def normalise(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        member.uid = member.gid = member.mtime = 0
        member.uname = member.gname = ""
        return None if Path(member.name).name in BUILD_OUTPUT else member

    surfaces = {language: read_surface(language, build(language, clients, work)) for language in TEST_DIRECTORIES}
    with tarfile.open(release / "client-tests.tar.xz", "x:xz") as archive:
        for language, tests in TEST_DIRECTORIES.items():
            archive.add(clients / language / tests, f"{language}/{tests}", filter=normalise)
    for language, facts in surfaces.items():
        with (release / f"client-{language}.txt").open("x") as file:
            file.writelines(f"{fact}\n" for fact in sorted(facts))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    verify_parser = commands.add_parser("verify")
    verify_parser.add_argument("fen", type=Path)
    verify_parser.add_argument("--clients", type=Path, default=HERE.parents[1] / "cluster/clients")
    record_parser = commands.add_parser("record")
    record_parser.add_argument("clients", type=Path)
    record_parser.add_argument("release", type=Path)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        if arguments.command == "verify":
            return verify(arguments.fen.resolve(), arguments.clients, Path(work))
        record(arguments.clients, arguments.release, Path(work))
    return 0


if __name__ == "__main__":
    sys.exit(main())
