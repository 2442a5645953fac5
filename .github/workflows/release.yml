# Builds the wheel and the sdist of a tag such as v1.2.3, and attaches them to a draft release. See CONTRIBUTING.md.
name: release
on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make dist
      - name: check that the tag equals the version in zkprov/__init__.py
        id: version
        run: ls "dist/zkprov-${TAG#v}-py3-none-any.whl" "dist/zkprov-${TAG#v}.tar.gz"
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  # The only job that may write. It runs no code of the repository or of its dependencies.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist/
      - run: gh release create "$TAG" dist/* --draft --verify-tag --title "zkprov ${TAG#v}" --notes "See CHANGELOG.md."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
