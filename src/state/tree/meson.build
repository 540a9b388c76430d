tree_sources = files(
    'elements.c',
    'elements_check.c',
    'elements_diff.c',
    'elements_digest.c',
    'elements_merge.c',
    'elements_move.c',
    'elements_node.c',
    'elements_pack.c',
    'elements_words.c',
    'elements_write.c',
    'item_record.c',
    'items.c',
    'large_element.c',
    'tree_memory.c',
)
tree_lib = static_library(
    'tree',
    tree_sources,
    include_directories: inc,
    dependencies: [base],
)
tree = declare_dependency(link_with: tree_lib, include_directories: inc, dependencies: [base])
