package rig

import "syscall"

// dieWithParent covers a test binary that times out or panics, and so runs no cleanup.
func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
