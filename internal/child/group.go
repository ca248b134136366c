package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// guardScript reads the id of a process group, waits for the end of its input, and kills the group.
// Only this process holds the other end of that pipe, so the kernel closes it however this process dies.
const guardScript = `trap '' HUP INT TERM; read group || exit; read _; kill -s KILL -- "-$group"`

// A Group is a process group that does not outlive this process. Pdeathsig alone would reach only
// its first member. A process that moves to another group or session is not reached.
type Group struct {
	id    int
	guard *exec.Cmd
	alive *os.File // the guard kills the group when this is closed
}

// StartGroup starts cmd as the leader of a new Group. The caller waits for cmd, and closes the Group.
func (s *Starter) StartGroup(cmd *exec.Cmd) (*Group, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	g := &Group{guard: exec.Command("/bin/sh", "-c", guardScript), alive: w}
	g.guard.Stdin, g.guard.Env, g.guard.Dir = r, []string{}, "/"
	g.guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a signal to this process's group must miss it
	err = g.guard.Start()
	r.Close()
	if err != nil {
		w.Close()
		return nil, fmt.Errorf("the shell that guards a process group did not start: %w", err)
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pdeathsig = true, syscall.SIGKILL
	if err := s.Start(cmd); err != nil {
		g.dismiss()
		return nil, err
	}
	g.id = cmd.Process.Pid
	if _, err := fmt.Fprintln(w, g.id); err != nil {
		g.Close()
		return nil, errors.Join(fmt.Errorf("the shell that guards a process group has ended: %w", err), cmd.Wait())
	}
	return g, nil
}

// Signal sends a signal to every member, and reports whether there was one. Signal 0 only asks.
func (g *Group) Signal(signal syscall.Signal) bool { return syscall.Kill(-g.id, signal) == nil }

// Close kills the members that are left.
func (g *Group) Close() {
	g.Signal(syscall.SIGKILL)
	g.dismiss()
}

// dismiss ends the guard without its signal: the group's id may soon belong to another.
func (g *Group) dismiss() {
	_ = g.guard.Process.Kill() // it may have ended already
	_ = g.guard.Wait()         // which reports that signal
	g.alive.Close()
}
