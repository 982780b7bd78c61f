#!/usr/bin/env python3
"""Checks the client libraries against every release, or records a new release.

    check.py verify FEN [--clients DIRECTORY [--built]] [--languages LANGUAGE...]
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
TOOLS = ("node", "npm", "java", "javac", "go")
BUILD_OUTPUT = ("node_modules", "dist", "target", "__pycache__")
PORT = 21661
TIMEOUT_SECONDS = 600
# The optimising compiler costs more than it saves in a short run.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
JAVAC = ["javac", *[f"-J{option}" for option in JAVA[1:]], "-encoding", "UTF-8"]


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
        run([*JAVAC, "-d", "classes", *(library / "src/main").rglob("*.java")], library)
    return library


def read_surface(language: str, library: Path) -> set[str]:
    classes = library / "classes"
    names = [".".join(path.relative_to(classes).with_suffix("").parts) for path in classes.rglob("*.class")]
    commands: dict[str, list[str | Path]] = {
        "python": [sys.executable, HERE / "surface/python.py"],
        "node": ["node", HERE / "surface/node.mjs"],
        "java": [*JAVA, "-cp", classes, HERE / "surface/Surface.java", *names],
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
    """Unpacks the released test program into the library's directory and runs it."""
    source, tests = f"{language}/{TEST_DIRECTORIES[language]}", library / f"released-{release.name}"
    tests.mkdir()
    run(["tar", "-xJf", release / "client-tests.tar.xz", f"--strip-components={source.count('/') + 1}", source], tests)
    if language == "java":
        run([*JAVAC, "-cp", "classes", "-d", tests, *tests.rglob("*.java")], library)
    commands: dict[str, list[str | Path]] = {
        "python": [sys.executable, tests / "suite.py"],
        "node": ["node", tests / "suite.mjs"],
        "java": [*JAVA, "-cp", f"classes{os.pathsep}{tests}", "fen.client.Suite"],
        "go": ["go", "run", tests],
    }
    output = run([*commands[language], *arguments], library)
    if output.splitlines()[-1:] != ["right"]:
        raise subprocess.SubprocessError(f"the test program did not finish: {output!r}")


@contextmanager
def node(fen: Path, work: Path, port: int) -> Iterator[str]:
    """Runs one node on loopback and yields its client address.

    The released programs inject no faults, so replicas would add nothing. Each reads the whole change feed, so sharing a node
    would cost more than starting one.
    """
    log = work / f"node-{port}.log"
    with log.open("w") as file:
        options = ["--plaintext", "--nodes", "1", "--data", str(work / f"node-{port}"), "--port", str(port)]
        process = subprocess.Popen([str(fen), "dev", *options], stdout=file, stderr=file)
    try:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while "nodes are up" not in log.read_text():
            if process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"the node did not start:\n{log.read_text()}")
            time.sleep(0.1)
        yield f"127.0.0.1:{port}"
    finally:
        process.send_signal(signal.SIGINT)
        process.wait()


def verify_library(language: str, arguments: argparse.Namespace, work: Path) -> list[str]:
    releases = sorted(path.parent for path in HERE.parent.glob("*/client-tests.tar.xz"))
    assert releases, "no release has recorded its client libraries"
    failures = []
    try:
        library = arguments.clients / language if arguments.built else build(language, arguments.clients, work)
        current = read_surface(language, library)
        with node(arguments.fen.resolve(), work, PORT + list(TEST_DIRECTORIES).index(language)) as address:
            for index, release in enumerate(releases):
                released = set((release / f"client-{language}.txt").read_text().splitlines())
                failures += [f"{language} {release.name}: {change}" for change in incompatibilities(released, current)]
                # Each run gets its own million ids.
                run_released_test(language, library, release, [address, str((index + 1) * 1_000_000)])
    except subprocess.SubprocessError as error:
        failures.append(f"{language}: {error}")
    return failures


def verify(arguments: argparse.Namespace, work: Path) -> int:
    """Checks the libraries. Fails if a language is not installed."""
    missing = [tool for tool in TOOLS if not shutil.which(tool)]
    if missing:
        sys.exit(f"not installed: {', '.join(missing)}; `cargo xtask clients` installs the required tools")
    # Two at a time, so that a busy machine does not push a released program over its fixed timeouts.
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda language: verify_library(language, arguments, work), arguments.languages))
    for language, failures in zip(arguments.languages, results, strict=True):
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
    verify_parser.add_argument("--built", action="store_true", help="DIRECTORY is a built copy, which may be modified")
    verify_parser.add_argument("--languages", nargs="+", choices=TEST_DIRECTORIES, default=list(TEST_DIRECTORIES))
    record_parser = commands.add_parser("record")
    record_parser.add_argument("clients", type=Path)
    record_parser.add_argument("release", type=Path)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        if arguments.command == "verify":
            return verify(arguments, Path(work))
        record(arguments.clients, arguments.release, Path(work))
    return 0


if __name__ == "__main__":
    sys.exit(main())
