"""Installs each library with the commands of its README, and builds the programs that use it. Every check shares that build.

    WORK/fen/cluster/clients   a copy of this directory: the READMEs' `$FEN`
    WORK/LANGUAGE              a user's project, in which the commands run

The programs are `readme` (the README's first example), `released` (the same in a released manual), `lending` (the example app),
`suite` and `driver`. Each takes the addresses of the nodes as its first argument.
The program `unit` runs the unit tests, which need no node.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CLIENTS = Path(__file__).resolve().parent.parent
RELEASED_EXAMPLES = CLIENTS.parents[1] / "compat/0.4.0/manual/clients"
LANGUAGES = ("python", "node", "java", "go")
SHORT_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
"""The optimising compiler costs more than it saves in a short run."""
JAVAC_CHECKS = ["-Xlint:all", "-Werror", "--release", "17"]
PIP_INTO_PROJECT = 'pip() { command pip "$@" --target site; }\n'


def install(work: Path, languages: Collection[str], from_git: bool = False) -> None:
    """With `from_git`, installs from a `file://` URL and builds only `readme`."""
    output = shutil.ignore_patterns("node_modules", "dist", "target", "build", "*.egg-info", "__pycache__", ".*_cache")
    shutil.copytree(CLIENTS, sources(work), ignore=output)
    root = shutil.copy(CLIENTS.parents[1] / "package.json", work / "fen")
    assert _manifest(Path(root)) == _manifest(CLIENTS / "node/package.json"), "the two files package.json disagree"
    if from_git:
        commit = "git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm libraries"
        _run(work / "fen", "sh", "-c", commit)
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda language: _install(work, language, from_git), languages))


def sources(work: Path) -> Path:
    """The copy of the libraries. After `install`, it has `node/dist` and `java/classes`."""
    return work / "fen/cluster/clients"


def command(work: Path, language: str, program: str) -> list[str]:
    """Runs a built program."""
    project, library = work / language, sources(work) / language
    if language == "python":
        examples = library / "examples"
        directories = {"readme": project, "released": project, "lending": examples, "marketplace": examples}
        script = directories.get(program, library / "tests") / f"{program}.py"
        return ["env", f"PYTHONPATH={project / 'site'}", sys.executable, str(script)]
    if language == "node":
        directory = project if program in ("readme", "released", "lending", "unit") else library / "test"
        return ["node", str(directory / f"{program}.mjs")]
    if language == "java":
        name = {"readme": "Lend", "released": "Released", "lending": "Lending"}.get(program, f"fen.client.{program.capitalize()}")
        return ["java", *SHORT_JVM, "-cp", f"{project / 'fen-client.jar'}{os.pathsep}{project / 'programs'}", name]
    return [str(project / program)]


def _manifest(path: Path) -> dict[str, object]:
    """The fields that do not depend on where the package is built."""
    return {name: value for name, value in json.loads(path.read_text()).items() if name not in ("//", "files", "scripts")}


def _blocks(page: Path, fence: str) -> list[str]:
    return re.findall(rf"```{fence}\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL)


def _install(work: Path, language: str, from_git: bool) -> None:
    project, library = work / language, sources(work) / language
    project.mkdir()
    fence, first_argument, files = {
        "python": ("python", '__import__("sys").argv[1]', {"readme.py": ""}),
        "node": ("js", "process.argv[2]", {"readme.mjs": "", "package.json": "{}"}),
        "java": ("java", "arguments[0]", {"Lend.java": ""}),
        "go": (
            "go",
            "address",
            {"main.go": "", "go.mod": "module readme\ngo 1.19\n", "a.go": 'package main\nimport "os"\nvar address = os.Args[1]'},
        ),
    }[language]
    readme = CLIENTS / language / "README.md"
    example = _blocks(readme, fence)[0]
    assert '"127.0.0.1:7001"' in example, "the example must use the address of `fen dev`"
    for name, text in files.items():
        (project / name).write_text(text or example.replace('"127.0.0.1:7001"', first_argument), encoding="utf-8")
    _write_released_example(project, language, fence, first_argument)
    (commands,) = (block for block in _blocks(readme, "sh") if ("$FEN_URL" if from_git else "$FEN/") in block)
    settings = {
        "FEN": str(work / "fen"),
        "FEN_URL": (work / "fen").as_uri(),
        # The commands must not change the user's environment.
        "GIT_CONFIG_GLOBAL": str(project / "gitconfig"),
        "GOMODCACHE": str(project / "_modules"),
        "GOFLAGS": "-modcacherw",
        **{f"npm_config_{name}": value for name, value in (("audit", "false"), ("fund", "false"), ("prefer_offline", "true"))},
        "JAVA_TOOL_OPTIONS": " ".join(SHORT_JVM),
        "JDK_JAVAC_OPTIONS": " ".join(JAVAC_CHECKS),
    }
    for step in [["sh", "-ec", PIP_INTO_PROJECT + commands], *_build_steps(language, project, library, from_git)]:
        _run(project, *step, settings=settings)


def _write_released_example(project: Path, language: str, fence: str, first_argument: str) -> None:
    (example,) = _blocks(RELEASED_EXAMPLES / f"{language}.md", fence)
    name = {"python": "released.py", "node": "released.mjs", "java": "Released.java", "go": "src/released/main.go"}[language]
    if language == "go":
        (project / name).parent.mkdir(parents=True)
        shutil.copy(project / "a.go", (project / name).parent)
    program = example.replace('"127.0.0.1:7001"', first_argument).replace("class Lend ", "class Released ")
    (project / name).write_text(program, encoding="utf-8")


def _build_steps(language: str, project: Path, library: Path, only_readme: bool) -> list[list[str]]:
    if language == "java":
        # `unit` uses internal classes, so it is not in `src/test`.
        patterns = [] if only_readme else ["examples/*.java", "src/test/**/*.java", "unit/*.java"]
        others = [source for pattern in patterns for source in library.glob(pattern)]
        (library / "classes").symlink_to(project / "fen-classes")
        files = ["Lend.java", "Released.java", *map(str, others)]
        return [["javac", "-encoding", "UTF-8", "-cp", "fen-client.jar", "-d", "programs", *files]]
    if language == "go":
        others = [] if only_readme else [Path("suite"), Path("driver"), Path("examples/lending")]
        module = "git.example/fen/cluster/clients/go"
        build = ["go", "build", "-o", "./", ".", "./src/released", *[f"{module}/{other}" for other in others]]
        return [build] if only_readme else [build, ["go", "test", "-c", "-o", "unit", module]]
    if language == "node" and not only_readme:
        shutil.copy(library / "examples/lending.mts", project)
        shutil.copy(library / "test/unit.mts", project)
        options = ["--strict", "--skipLibCheck", "--target", "es2025", "--module", "nodenext", "--lib", "es2025"]
        modules = library / "node_modules"
        options += ["--typeRoots", str(modules / "@types"), "--types", "node"]
        return [[str(modules / ".bin/tsc"), *options, "lending.mts", "unit.mts"]]
    return []


def _run(directory: Path, *step: str, settings: dict[str, str] | None = None) -> None:
    done = subprocess.run(step, cwd=directory, env=os.environ | (settings or {}), capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{directory.name}: {' '.join(step)}\n{done.stdout}{done.stderr}"
