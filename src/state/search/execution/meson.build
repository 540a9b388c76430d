search_sources += files()
