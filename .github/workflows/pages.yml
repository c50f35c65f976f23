# Publishes the sandbox, the manual and the ordinary page to GitHub Pages, if the repository variable PUBLISH_SITE is `true`.
# The site needs a domain of its own; see drivers/docs/play/sandbox.md#publish-the-site.
name: Pages

on:
  release:
    types: [released]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: pages

jobs:
  publish:
    if: vars.PUBLISH_SITE == 'true'
    runs-on: ubuntu-26.04
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}sandbox.html
    steps:
      - uses: actions/checkout@v7
      - name: Install mdBook, without which the site's manual is plain text
        run: rustup toolchain install && .ci/book target/manual && echo "$HOME/.cache/bitcraps/target/tools/bin" >>"$GITHUB_PATH"
      - run: python3 drivers/sandbox/site target/site --source "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: cp LICENSE-APACHE LICENSE-MIT target/site
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/site
      - id: deployment
        uses: actions/deploy-pages@v5
