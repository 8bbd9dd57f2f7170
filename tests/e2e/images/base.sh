# Fills the current directory with what every image has. official_images.py runs this, and then the image's own script.
umask 022
mkdir -p usr/{bin,sbin,lib,lib64,local/bin} etc root run var
mkdir -m 1777 tmp
for name in bin sbin lib lib64; do ln -s usr/$name $name; done
ln -s ../run var/run

# Copies programs or modules, and the libraries that they load, to the same paths in the image.
add_programs() {
  for file in "$@"; do install -D "$file" "./$file"; done
  add_libraries_of "$@"
}
add_libraries_of() {
  # The machine's loader may prefer the libraries of a newer compiler, in a directory that the image's loader does not search.
  for file in $(LD_LIBRARY_PATH=/lib/$(uname -m)-linux-gnu ldd "$@" | grep -oE '\s/[^ :]+' | xargs realpath -s | sort -u); do install -D "$file" "./$file"; done
}
add_user() { # NAME ID HOME
  echo "$1:x:$2:$2::$3:/bin/sh" >> etc/passwd
  echo "$1:x:$2:" >> etc/group
}
add_gosu() {
  add_programs /usr/bin/setpriv
  install "$SCRIPTS/gosu" usr/local/bin
}

install "$(command -v busybox)" usr/bin
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "usr/bin/$name"; done
add_user root 0 /root
add_user nobody 65534 /nonexistent
