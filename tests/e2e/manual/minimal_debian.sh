# Leaves only the programs of Debian's required packages, and an apt-get that brings back those of a package. Source it with `set -e` in a mount namespace.
export ALL_PROGRAMS=$PWD/all-programs
mkdir "$ALL_PROGRAMS"
mount -t tmpfs none "$ALL_PROGRAMS"
mkdir "$ALL_PROGRAMS"/{usr,upper,work,merged}
mount --bind /usr "$ALL_PROGRAMS/usr"
mount -t overlay -o "lowerdir=/usr,upperdir=$ALL_PROGRAMS/upper,workdir=$ALL_PROGRAMS/work" overlay "$ALL_PROGRAMS/merged"

programs_of() { "$ALL_PROGRAMS/usr/bin/dpkg-query" -L "$@" 2> /dev/null | sed -nE 's,^(/usr)?(/s?bin/.+),/usr\2,p'; }
programs_of $(dpkg-query -W -f '${Priority} ${Package}\n' | sed -n 's/^required //p') > "$ALL_PROGRAMS/required"
find /usr/{,local/}{bin,sbin} -maxdepth 1 -type f | grep -vxFf "$ALL_PROGRAMS/required" | sed "s,^/usr,$ALL_PROGRAMS/merged," | xargs -d '\n' rm
mount --bind "$ALL_PROGRAMS/merged" /usr

ln -sf false /usr/bin/dpkg-query
cat > /usr/bin/apt-get << END
#!/bin/bash
$(declare -f programs_of)
for program in \$(programs_of \${@##-*}); do [ -e \$program -o -L \$program ] || cp -a \$ALL_PROGRAMS\$program \$program; done
END
chmod +x /usr/bin/apt-get
PATH=/usr/sbin:/usr/bin
