# Every target sets up what it needs, is safe to run twice, and leaves no process behind.
# PYTHON names the interpreter for a new environment. By default, it is the first supported one in the PATH.
SITE ?= $(HOME)/finality-site
BIN := .venv/bin
STAMP := .venv/.ready
FAST := .venv/.fast
READY := $(STAMP) $(FAST)
QUIETLY_INSTALL := install --quiet --disable-pip-version-check
INSTALL := $(BIN)/pip $(QUIETLY_INSTALL)
LOCKED := --require-hashes -r
RARELY_IMPORTED := site-packages/(bazel-project|faker|mypyc?|pip|setuptools|pygments/lexers|holidays/countries)/
# A test that hangs for five minutes ends the run with the stack traces of its threads.
PYTEST_LIMITS := -o faulthandler_timeout=300 -o faulthandler_exit_on_timeout=true --max-worker-restart=0

new_environment = test -x "$(1)/bin/pip" || { python=$$(deploy/find-python $(PYTHON)) || exit; \
	"$$python" -m venv "$(1)" || { echo "the venv module is missing: install it (Debian: python3-venv)"; exit 1; }; }

# The accelerator is optional. Without cargo, or if its build fails, everything runs in Python.
define add_accelerator
	@"$(1)/bin/python" -c 'import importlib.util as u, sys; sys.exit(not u.find_spec("finality_fast"))' && "$(1)/bin/pip" uninstall --quiet --yes finality-fast || true
	@if command -v cargo >/dev/null; then \
		echo "building the accelerator (about a minute the first time)"; \
		CARGO_TARGET_DIR="$(CURDIR)/build/cargo" "$(1)/bin/pip" $(QUIETLY_INSTALL) ./services/finality-fast \
		|| echo "the accelerator could not be built, so Python does its work; it needs Rust 1.100 or newer"; \
	fi
endef

# With this variable, every worker would compile every test file again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: setup install demo test lint static promises bench release-check docs dist screenshots gallery clean

setup: $(READY)

# uv installs the locked packages ten times faster than pip. It does not read pip's settings, so pip does the work
# where those name an index or a proxy, and wherever uv fails.
$(STAMP): deploy/locks/dev.txt pyproject.toml
	@$(call new_environment,.venv)
	@echo "installing packages into .venv (about 200 MB the first time)"
	@! $(BIN)/pip config list | grep -q -E 'index|proxy' \
		&& $(INSTALL) $(LOCKED) deploy/locks/uv.txt 2>/dev/null \
		&& $(BIN)/uv pip install --quiet --system-certs --python $(BIN)/python $(LOCKED) deploy/locks/dev.txt 2>/dev/null \
		|| $(INSTALL) --no-compile $(LOCKED) deploy/locks/dev.txt
	@$(INSTALL) --no-deps --no-build-isolation -e .
	@$(BIN)/python -m compileall -qq -j 0 -x '$(RARELY_IMPORTED)' .venv/lib services tests/support || true  # only saves time later
	@touch $(STAMP)

$(FAST): $(wildcard services/finality-fast/src/*.rs services/finality-fast/Cargo.toml) | $(STAMP)
	$(call add_accelerator,.venv)
	@touch $(FAST)

# A site and its crontab lines must not depend on the clone. setuptools would install the stale files of build/lib too.
install:
	@$(call new_environment,$(SITE)/venv)
	@echo "installing Finality into $(SITE)/venv"
	@rm -rf build/lib
	@"$(SITE)/venv/bin/pip" $(QUIETLY_INSTALL) --prefer-binary '.[api,stack]'
	$(call add_accelerator,$(SITE)/venv)
	@echo "start a site with: cd $(SITE) && venv/bin/finality serve --local"

demo: $(STAMP)
	@$(BIN)/finality demo $(if $(JSON),--json "$(JSON)")

test: static
	@$(BIN)/pytest -n auto -m 'not slow and not release' $(PYTEST_LIMITS)

lint: static
	@$(BIN)/pytest tests/unit/tidy

static: $(READY)
	@$(BIN)/ruff check services tests deploy
	@$(BIN)/ruff format --check services tests deploy
	@$(BIN)/mypy
	@$(BIN)/lint-imports

promises: $(READY)
	@PYTHONPATH=tests $(BIN)/python -m promises.run $(if $(SEED),--seed $(SEED)) $(if $(SEEDS),--seeds $(SEEDS)) \
		$(if $(STORY),--story "$(STORY)") $(if $(PROFILE),--profile $(PROFILE)) $(if $(JSON),--json "$(JSON)")

bench: $(READY)
	@$(BIN)/python tests/bench/run.py $(if $(JSON),--json "$(JSON)")

release-check: export FINALITY_DATA ?= $(abspath $(wildcard ../shared/data))
release-check: $(READY)
	@PYTHONPATH=tests $(BIN)/python -m support.runner.release_check $(PARTS) $(if $(TABLE),--table)

docs: $(STAMP)
	@PYTHONPATH=tests $(BIN)/python -m manual.website build/website

dist: $(STAMP)
	@deploy/release/build dist

screenshots: $(STAMP)
	@$(BIN)/python tests/manual/screenshots.py

gallery: $(READY)
	@PYTHONPATH=tests $(BIN)/python -m manual.gallery

clean:
	@test ! -d .finality/stack/local || { echo "nothing was deleted, because this folder holds a site whose jobs may need .venv; docs/operate/UPGRADE.md says how to move it out of the clone"; exit 1; }
	@test ! -x $(BIN)/finality || $(BIN)/finality stack down || true
	@rm -rf .venv .finality/demo .mypy_cache .ruff_cache .pytest_cache .hypothesis build dist
