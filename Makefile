# Each target installs what it needs. Only python3, make and git are required.
VENV := .venv
PY := $(VENV)/bin/python
STAMP := $(VENV)/.installed

.PHONY: setup help demo check test test-rest test-newest test-all test-containers test-kubernetes explore mutants soak series outcomes screens pictures pages trial lint docs wheel dist bench lock clean
setup: $(STAMP) ## Create .venv from the lock files (the default)
	@echo "zkprov is installed; next: . $(VENV)/bin/activate"

$(STAMP): requirements/main.lock requirements/installer.lock pyproject.toml .ci/setup
	@.ci/setup $(VENV)
	@touch $@

help: ## List these targets
	@awk -F ':.* ## ' '/^[a-z-]+:/ { printf "%-16s %s\n", $$1, $$2 }' Makefile

demo: $(STAMP) ## Show zkprov at work on a local ensemble
	@$(VENV)/bin/zkprov lab demo

# Between two edits: the text cases, a sample of the simulation, and the unit tests of the core.
check: $(STAMP) ## Run the fastest tests, between two edits
	@.ci/check

# It needs no root. For another sample: ZKPROV_SEED=7 make test.
test: $(STAMP) ## Run the quick tests, and the main changes on real servers
	@.ci/test --part quick

# What `make test` leaves out of the sample: the tests that start programs or test machines, and the rest of the simulation.
test-rest: $(STAMP) ## Run the rest of CI's sample
	@.ci/test --part rest

test-newest: $(STAMP) ## Run that rest with the newest Python and libraries
	@.ci/unlocked newest
	@.venv-newest/bin/python -m tests.suites --part rest

# Runs every test that has no valid pass on this machine. All of them take hours.
test-all: $(STAMP) ## Run every test; this takes hours
	@.ci/test --whole

# It needs root, and for two tests micromamba.
test-containers: $(STAMP) ## Test ensembles in Docker and podman
	@.ci/test --whole containers

# It needs root and micromamba, and installs Kubernetes from conda-forge.
test-kubernetes: $(STAMP) ## Test ensembles on a real Kubernetes
	@.ci/test --whole kubernetes

# For a sample: SCENARIOS=2000 PAIRS=20 SEED=7 make explore. For every point: POINTS=all make explore.
explore: $(STAMP) ## Simulate every kind of change with every kind of fault
	@$(PY) -m tests.simulation.explore $(if $(POINTS),--points $(POINTS)) $(if $(SCENARIOS),--scenarios $(SCENARIOS)) \
	  $(if $(PAIRS),--pairs $(PAIRS)) $(if $(SEED),--seed $(SEED))

# It tries 2 % of them. For more of one file: FILES=zkprov/engine/run/gates.py SAMPLE=25 make mutants.
mutants: $(STAMP) $(VENV)/.mutants-installed ## Count the planted defects that the fast tests catch
	@$(PY) -m tests.mutants $(FILES) $(if $(SAMPLE),--sample $(SAMPLE)) $(if $(SEED),--seed $(SEED)) \
	  $(if $(EFFORT),--effort $(EFFORT))

$(VENV)/.mutants-installed: requirements/mutants.lock $(STAMP)
	@UV_SYSTEM_CERTS=1 $(VENV)/bin/uv pip install -q --python $(PY) --require-hashes -r requirements/mutants.lock
	@touch $@

# Random changes under random faults on busy ensembles: SEED=7 MINUTES=60 ZNODES=200000 make soak.
soak: $(STAMP) ## Make random changes under random faults
	@$(PY) -m tests.soak --seed $(or $(SEED),1) --minutes $(or $(MINUTES),10) $(if $(ZNODES),--znodes $(ZNODES))

# 50 changes in a row on one busy ensemble, without faults: CHANGES=6 ZNODES=1000000 RELEASE=3.8.6 make series.
series: $(STAMP) ## Make 50 changes in a row on a busy ensemble
	@$(PY) -m tests.soak.series $(if $(CHANGES),--changes $(CHANGES)) $(if $(ZNODES),--znodes $(ZNODES)) \
	  $(if $(RELEASE),--release $(RELEASE))

# Creates, detects and heals each known kind of second ensemble, and writes the table in docs/reference/measurements.md.
outcomes: $(STAMP) ## Create, detect and heal each known incident
	@rm -f .outcomes
	@ZKPROV_OUTCOMES=.outcomes CI=true $(PY) -m pytest tests/incidents/test_ways_out.py tests/incidents/test_no_other_side.py --whole -q
	@$(PY) -m tests.incidents.outcomes .outcomes docs/reference/measurements.md
	@rm -f .outcomes

# Copies the screens in README.md and docs/ from real runs, in a few minutes. For one page: PAGES=docs/start/quick-start.md.
screens: $(STAMP) ## Renew the manual's screens from real runs
	@$(PY) -m tools.docs_generator.screens $(PAGES)

# The pictures in docs/pictures/, from real servers. It needs Debian's chromium and chromium-driver.
pictures: $(STAMP) ## Renew the manual's pictures
	@$(PY) -m tools.docs_generator.pictures

# The pages that are made from the code: commands, variables, releases, copies of examples and the manual page.
pages: $(STAMP) ## Renew the generated pages
	@$(PY) -m tools.docs_generator

# It needs a JDK.
trial: $(STAMP) ## Compile the Java program for trial starts
	@$(PY) tools/trial_java/build.py

lint: $(STAMP) ## Check style, types, imports and the manual
	@.ci/lint

docs: $(STAMP) ## Build the manual in site/
	@NO_MKDOCS_2_WARNING=1 $(VENV)/bin/mkdocs build --strict

# For machines that have no checkout: dist/zkprov-<version>-py3-none-any.whl
wheel: $(STAMP) ## Build the wheel in dist/
	@$(PY) -m hatchling build -t wheel

dist: $(STAMP) ## Build the wheel and the sdist in dist/
	@$(PY) -m hatchling build -t wheel -t sdist

bench: $(STAMP) ## Run all benchmarks
	@$(PY) -m bench

# Run this after a change of dependencies. Locked versions are kept where possible.
lock: $(STAMP) ## Renew the lock files
	@$(VENV)/bin/uv pip compile -q --universal --python-version 3.11 --generate-hashes --no-annotate --no-header \
	  --no-emit-index-url --no-emit-find-links --extra lab --extra notify --extra kubernetes --group dev pyproject.toml -o requirements/main.lock
	@$(VENV)/bin/uv pip compile -q --universal --python-version 3.11 --generate-hashes --no-annotate --no-header \
	  --no-emit-index-url --no-emit-find-links --group mutants -c requirements/main.lock -o requirements/mutants.lock
	@grep -o 'gssapi>=[0-9.]*' pyproject.toml | $(VENV)/bin/uv pip compile -q --universal --python-version 3.11 --generate-hashes \
	  --no-annotate --no-header --no-emit-index-url --no-emit-find-links -c requirements/main.lock - -o requirements/kerberos.lock

clean: ## Remove the virtual environments
	rm -rf $(VENV) .venv-*
