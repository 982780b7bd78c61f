### Messages of `ops/fen/src/search`.

cli-search-next-page-after = 下一页：--after { $next }
cli-search-nothing-found = 没有找到
cli-search-flags = 标志
cli-search-stamp = 时间戳
