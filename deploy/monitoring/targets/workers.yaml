# The coordinator relays the workers' metrics, so this list may stay empty.
# To scrape a worker as well, start it with --http-listen HOST:PORT and add that address, such as "127.0.0.1:7081".
- targets: []
