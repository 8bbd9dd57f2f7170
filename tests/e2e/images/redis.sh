# Adds Redis. $PROGRAM is the server or one of its checkers, depending on the name by which it is called.
install "$PROGRAM" usr/local/bin/redis-server
install "$(command -v redis-cli)" usr/local/bin
add_libraries_of usr/local/bin/redis-*
for name in aof rdb; do ln -s redis-server usr/local/bin/redis-check-$name; done
add_gosu
add_user redis 999 /home/redis
install -d -o 999 -g 999 data
install "$SCRIPTS/redis-entrypoint" usr/local/bin/docker-entrypoint.sh
