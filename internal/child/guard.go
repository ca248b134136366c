package child

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// guardScript reads the id of a process group, waits for the end of its input, and kills the group.
// Only this process holds the other end of that pipe, so the kernel closes it however this process dies.
const guardScript = `trap '' HUP INT TERM; read group || exit; read _; kill -s KILL -- "-$group"`

// A guard is a shell that kills a process group when this process dies. A nil guard does nothing.
type guard struct {
	shell *exec.Cmd
	alive *os.File // the shell kills the group when this is closed
}

func startGuard() (*guard, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	shell := exec.Command("/bin/sh", "-c", guardScript)
	shell.Stdin, shell.Env, shell.Dir = r, []string{}, "/"
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a signal to this process's group must miss it
	if err := shell.Start(); err != nil {
		w.Close()
		return nil, fmt.Errorf("the shell that guards a process group did not start: %w", err)
	}
	return &guard{shell: shell, alive: w}, nil
}

// watch tells the guard which group to kill.
func (g *guard) watch(group int) error {
	if g == nil {
		return nil
	}
	if _, err := fmt.Fprintln(g.alive, group); err != nil {
		return fmt.Errorf("the shell that guards a process group has ended: %w", err)
	}
	return nil
}

// dismiss ends the guard without its signal: the group's id may soon belong to another.
func (g *guard) dismiss() {
	if g == nil {
		return
	}
	_ = g.shell.Process.Kill() // it may have ended already
	_ = g.shell.Wait()         // which reports that signal
	g.alive.Close()
}
