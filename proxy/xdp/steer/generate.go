package steer

//go:generate go run github.com/cilium/ebpf/cmd/bpf2go@v0.22.0 -cc clang-14 -strip llvm-strip-14 -target bpfel -go-package steer -type table -type peer -type address -type count -type ending -type port steer bpf/steer.c -- -O2 -g -Wall -Werror -I/usr/include/x86_64-linux-gnu
