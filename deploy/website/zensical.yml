# The configuration of the manual's website. `make docs` adds `nav`, which it derives from docs/README.md.
site_name: Finality
docs_dir: pages
site_dir: site
theme:
  font: false # The default fonts come from the internet.
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.prune, navigation.top]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: lucide/sun, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: lucide/moon, name: Switch to light mode}
plugins:
  - offline # The pages and the search then also work without a web server.
extra:
  polyfills: [scripts/iframe-worker/shim/index.js]
markdown_extensions: # These come closest to the Markdown of GitHub, in which the pages are written.
  - sane_lists
  - tables
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
