# Publishes the manual on GitHub Pages. It runs only on request, and needs "GitHub Actions" as the source of the
# repository's Pages.
name: site

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    container: debian:12
    steps:
      - name: Install mkdocs
        run: apt-get -q update && apt-get -q install -y --no-install-recommends ca-certificates git mkdocs mkdocs-material
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: packaging/site
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/site

  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
