### Messages of `ops/fen/src/search`.

cli-search-next-page-after = next page: --after { $next }
cli-search-nothing-found = nothing found
cli-search-flags = flags
cli-search-stamp = stamp
