package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/taskmanager/pack"
)

const (
	processTimeout = 5 * time.Minute
	processPoll    = 50 * time.Millisecond // between two questions: they cost the processors that are measured, and no time is taken from them
)

// A processCluster is a cluster of processes on the loopback interface.
type processCluster struct {
	ctx               context.Context
	weir, dir         string
	size              clusterSize
	managers, workers []*process

	flags  []string   // of job managers; they override the folders of the lake and the checkpoints
	env    []string   // of all processes; nil: that of this one
	others []*process // servers beside the cluster
}

// A clusterSize says what a processCluster has.
type clusterSize struct {
	managers, workers int
	slots             int   // of each task manager
	tcp               bool  // rows go by TCP, not over unix sockets
	budget            int64 // for state, bytes; 0: as by default
	cpus              int   // of a job on each task manager; 0: all
}

// A process is one of them, in all its lives.
type process struct {
	name  string
	args  []string
	cmd   *exec.Cmd
	ended <-chan struct{} // closed when cmd is over
	rest  string          // where a job manager answers users
	joins string          // where others join it
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may be over
	<-p.ended
}

func (f *processCluster) now() time.Time { return clock.Wall().Now() }

// start starts all of them.
func (f *processCluster) start(lease time.Duration) error {
	joins := ""
	for i := range f.size.managers {
		name := fmt.Sprint("jm-", i+1)
		p := &process{name: name, joins: "127.0.0.1:0", args: []string{"jobmanager", "--dir", filepath.Join(f.dir, name), "--listen", "127.0.0.1:0", "--lease", lease.String(), "--stay-put",
			"--checkpoints", filepath.Join(f.dir, "checkpoints"), "--lake", filepath.Join(f.dir, "lake")}}
		p.args = append(p.args, f.flags...)
		if i > 0 {
			p.args = append(p.args, "--join", f.managers[0].joins)
		}
		f.managers = append(f.managers, p)
		if err := f.run(p); err != nil {
			return err
		}
		joins += "," + p.joins
	}
	for i := range f.size.workers {
		name := fmt.Sprint("tm-", i+1)
		p := &process{name: name, args: []string{"taskmanager", "--job-manager", joins[1:], "--name", name, "--dir", filepath.Join(f.dir, name), "--slots", strconv.Itoa(f.size.slots)}}
		if f.size.tcp {
			p.args = append(p.args, "--rows", "tcp:127.0.0.1:0")
		}
		if f.size.budget > 0 {
			p.args = append(p.args, "--state-budget", strconv.FormatInt(f.size.budget, 10))
		}
		if f.size.cpus > 0 {
			p.args = append(p.args, "--job-cpus", strconv.Itoa(f.size.cpus))
		}
		f.workers = append(f.workers, p)
		if err := f.run(p); err != nil {
			return err
		}
	}
	return f.whole()
}

var managerLines = regexp.MustCompile(`REST http://(\S+)[^$]*task managers join at (\S+)`)

// run starts a process, again if it was killed. A job manager is waited for.
func (f *processCluster) run(p *process) error {
	out, err := os.Create(f.said(p))
	if err != nil {
		return err
	}
	defer out.Close()
	args := p.args
	if p.joins != "" {
		args = append(args, "--task-managers", p.joins)
	}
	cmd := exec.Command(f.weir, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = out, out, f.env
	started, err := child.Start(cmd, child.Options{})
	if err != nil {
		return err
	}
	p.cmd, p.ended = cmd, started.Exited()
	if p.joins == "" {
		return nil
	}
	return f.until(p.name+" runs", func() bool {
		text, err := os.ReadFile(f.said(p))
		m := managerLines.FindSubmatch(text)
		if err != nil || m == nil {
			return false
		}
		p.rest, p.joins = string(m[1]), string(m[2])
		return true
	})
}

// serve starts a server beside the cluster. It waits until the output matches a pattern, and returns its first group.
func (f *processCluster) serve(pattern string, args ...string) (found string, err error) {
	p, ready := &process{name: args[0], args: args}, regexp.MustCompile(pattern)
	f.others = append(f.others, p)
	if err := f.run(p); err != nil {
		return "", err
	}
	err = f.until("weir "+p.name+" is ready", func() bool {
		text, _ := os.ReadFile(f.said(p)) // as much as there is
		if m := ready.FindSubmatch(text); m != nil {
			found = string(m[1])
		}
		return found != ""
	})
	return found, err
}

// rss returns the resident memory of the job managers and the task managers, in bytes.
func (f *processCluster) rss() (sum int64) {
	for _, p := range slices.Concat(f.managers, f.workers) {
		sum += statusBytesOf(strconv.Itoa(p.cmd.Process.Pid), "VmRSS:")
	}
	return sum
}

// said is the file with what a process wrote in its newest life.
func (f *processCluster) said(p *process) string { return filepath.Join(f.dir, p.name+".txt") }

func (f *processCluster) close() {
	for _, p := range slices.Concat(f.workers, f.managers, f.others) {
		if p.cmd != nil {
			p.kill()
		}
	}
}

// until waits for something that must happen.
func (f *processCluster) until(what string, is func() bool) error {
	ctx, cancel := context.WithTimeout(f.ctx, processTimeout)
	defer cancel()
	for !is() {
		if clock.Sleep(ctx, clock.Wall(), processPoll) == nil {
			continue
		}
		if f.ctx.Err() != nil {
			return f.ctx.Err()
		}
		said := ""
		for _, p := range slices.Concat(f.managers, f.workers, f.others) {
			text, _ := os.ReadFile(f.said(p)) // as much as there is
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			said += fmt.Sprintf("\n%s: %s", p.name, lines[len(lines)-1])
		}
		return fmt.Errorf("bench: waited %v in vain until %s; the last words were%s", processTimeout, what, said)
	}
	return nil
}

// get asks the first job manager that answers.
func (f *processCluster) get(path string, answer any) (err error) {
	client := http.Client{Timeout: time.Second}
	for _, p := range f.managers {
		select {
		case <-p.ended:
			continue
		default:
		}
		var resp *http.Response
		if resp, err = client.Get("http://" + p.rest + path); err != nil {
			continue
		}
		if resp.StatusCode == http.StatusOK {
			err = json.NewDecoder(resp.Body).Decode(answer)
		} else {
			err = errors.New(resp.Status)
		}
		if err = errors.Join(err, resp.Body.Close()); err == nil {
			return nil
		}
	}
	return err
}

// voters returns the job managers as they see themselves.
func (f *processCluster) voters() []cluster.Voter {
	var all struct {
		JobManagers []cluster.Voter `json:"jobmanagers"`
	}
	if f.get("/jobmanagers", &all) != nil {
		return nil
	}
	return all.JobManagers
}

// whole waits until all are there.
func (f *processCluster) whole() error {
	return f.until("all processes have joined", func() bool {
		voting := 0
		for _, v := range f.voters() {
			if !v.Standby && !v.Missing {
				voting++
			}
		}
		var all api.TaskManagers
		return voting == f.size.managers && f.get("/taskmanagers", &all) == nil && len(all.TaskManagers) == f.size.workers
	})
}

func (f *processCluster) leader() (leader *process, err error) {
	return leader, f.until("a job manager leads", func() bool {
		for _, v := range f.voters() {
			for _, p := range f.managers {
				if v.Leads && v.Address == p.joins {
					leader = p
				}
			}
		}
		return leader != nil
	})
}

// command runs a user's command.
func (f *processCluster) command(args ...string) error {
	cmd := exec.CommandContext(f.ctx, f.weir, append(args, "--job-manager", f.managers[0].rest)...)
	cmd.Env, cmd.Dir = f.env, f.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("weir %s: %w: %s", args[0], err, out)
	}
	return nil
}

// wrap makes a pack of a command that runs a job, as the executable of a static pack does.
func (f *processCluster) wrap(name string, command []string) (packed string, err error) {
	exe, packed := filepath.Join(f.dir, name), filepath.Join(f.dir, name+pack.Suffix)
	script := "#!/bin/sh\nexec"
	for _, word := range command {
		script += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	if err := os.WriteFile(exe, []byte(script+" \"$@\"\n"), 0o755); err != nil {
		return "", err
	}
	return packed, pack.Wrap(packed, name, exe)
}
