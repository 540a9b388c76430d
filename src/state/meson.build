subdir('tree')
subdir('values')
subdir('access')
subdir('rdb')
subdir('etcd')
subdir('commands')
subdir('types')
subdir('search')

sections = ['-ffunction-sections', '-fdata-sections']

# These directories form one library, because the lower ones call the others through the tables of
# commands and value types.
store_lib = static_library(
    'store',
    values_sources, access_sources, rdb_sources, etcd_sources, commands_sources, types_sources,
    search_sources,
    include_directories: inc,
    c_args: sections,
    dependencies: [base, command, tree, md, math, stemmer, utf8proc],
)
store = declare_dependency(link_with: store_lib, include_directories: inc, dependencies: [base, command, tree, math])

subdir('machine')
