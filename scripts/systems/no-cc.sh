#!/bin/sh
# Stands in for a C compiler and an archiver while cargo only checks types. It makes empty files.
for argument; do
    file=${argument#-Fo}
    file=${file#-out:}
    # An archiver's arguments also name objects in a crate's source, which must stay as they are.
    case $file in *.o | *.a) [ -e "$file" ] || : > "$file" ;; esac
done
