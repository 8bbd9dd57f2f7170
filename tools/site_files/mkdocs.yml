# The settings of the manual's site. tools/site adds the directories and the navigation.
site_name: nomad-lite
strict: true
use_directory_urls: false
validation:
  omitted_files: ignore
  absolute_links: warn
  anchors: warn
  unrecognized_links: warn
theme:
  name: material
  # The site loads nothing from other hosts.
  font: false
  features: [content.code.copy, navigation.prune, search.highlight]
plugins:
  - search
markdown_extensions:
  - tables
  - pymdownx.superfences
  - toc:
      permalink: true
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
