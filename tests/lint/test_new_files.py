"""New JavaScript and Rust files pass their linters and type checks. `make test` leaves these tests out."""

import os
import shutil
import subprocess

import pytest

from lint.new_files import javascript_findings, new_files, rust_findings


def needs(program):
    is_missing = not shutil.which(program) and not os.environ.get("CI")
    return pytest.mark.skipif(is_missing, reason=f"{program} is not installed. Only CI requires it.")


@needs("npm")
def test_new_javascript_files_have_no_finding():
    assert javascript_findings(new_files(".js")) == []


@needs("cargo")
def test_new_rust_files_have_no_finding():
    assert rust_findings(new_files(".rs")) == []


def test_a_file_is_new_if_the_earlier_commit_lacks_it(tmp_path):
    def git(*words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=", *words], cwd=tmp_path, check=True)

    git("init", "--quiet")
    for name in ("old.js", "committed.js"):
        (tmp_path / name).touch()
        git("add", name)
        git("commit", "--quiet", "--message", name)
    (tmp_path / "old.js").write_text("// changed\n")
    (tmp_path / "not committed.js").touch()
    (tmp_path / "other.rs").touch()
    assert new_files(".js", tmp_path, "HEAD~") == [tmp_path / "committed.js", tmp_path / "not committed.js"]


@needs("npm")
def test_planted_javascript_faults_are_found_only_in_the_new_file(tmp_path):
    (tmp_path / "old.js").write_text("export const twice = (value) => value == 2\n")
    new = tmp_path / "new.js"
    new.write_text("import { twice } from './old.js'\n\nexport const found = twice(1).length\ndebugger\n")
    lint, types = javascript_findings([new], tmp_path)
    assert "noDebugger" in lint
    assert "old.js:" not in lint
    assert types.startswith("new.js(3,31): error TS2339")


@needs("cargo")
def test_a_planted_rust_fault_is_found_only_in_the_new_file(tmp_path):
    (tmp_path / "Cargo.toml").write_text('[package]\nname = "planted"\nedition = "2024"\n')
    (tmp_path / "src").mkdir()
    fault = "pub fn is_blank(text: &str) -> bool { text.len() == 0 }\n"
    (tmp_path / "src" / "lib.rs").write_text(f"pub mod new;\n{fault}")
    new = tmp_path / "src" / "new.rs"
    new.write_text(fault)
    (finding,) = rust_findings([new], tmp_path)
    assert "src/new.rs:1" in finding
    assert "len_zero" in finding
