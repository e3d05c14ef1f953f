# stage.py adds the navigation, which it takes from docs/README.md and docs/internals/README.md.
site_name: SierraDB
docs_dir: pages
site_dir: site
use_directory_urls: false # so that any web server, and a browser without one, finds the pages
extra_css: [style.css]
extra:
  generator: false
theme:
  font: false # it would come from another host
  features: [content.code.copy, content.tabs.link, navigation.footer, navigation.sections, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
markdown_extensions:
  - sane_lists
  - tables
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the anchors of GitHub
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tabbed: {alternate_style: true}
plugins:
  - search
