# Each type has one line. Its directory has a meson.build with its files.
types_sources = []
subdir('bloom')
subdir('hash')
subdir('json')
subdir('list')
subdir('mixed')
subdir('set')
subdir('sorted_set')
subdir('stream')
subdir('string')
subdir('suggestions')
