package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node/offload"
)

// shell returns a program that reads its request, and then runs a script.
func shell(script string) offload.Command {
	return func() ([]string, error) { return []string{"/bin/sh", "-c", "read -r request; " + script}, nil }
}

func leaderOfQueries(t *testing.T) (c *Cluster, dir string) {
	dir = t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "key"), []byte("value-of-the-leader"), 0o600)
	if err == nil {
		c, err = Start(t.Context(), Options{Dir: filepath.Join(dir, "data"), Lake: filepath.Join(dir, "lake"),
			Log: testLog(t), TaskManagers: "127.0.0.1:0", Secrets: secret.New(dir)})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, dir
}

func joinForQueries(t *testing.T, c *Cluster, o TaskManagerOptions, command offload.Command) (kill func()) {
	o.Queries = map[offload.Program]offload.Command{offload.Statement: command}
	before := len(c.memberList())
	kill = taskManagerWith(t, c, o)
	testenv.Eventually(t, "the task manager", func() bool { return len(c.memberList()) > before })
	return kill
}

func TestLeaderRunsQueryOnlyIfNoOtherNodeCan(t *testing.T) {
	t.Parallel()
	c, dir := leaderOfQueries(t)
	call := offload.Call{Program: offload.Statement, Request: struct{}{}, Here: shell("printf leader"),
		Kafka: map[string]string{"password": "secret:key"}}
	want := func(why, node string) string {
		t.Helper()
		var out bytes.Buffer
		if _, err := c.Offload.Run(t.Context(), call, &out); err != nil || !strings.HasPrefix(out.String(), node) {
			t.Fatalf("%s: got %.100q, %v; want it to run on %s", why, &out, err, node)
		}
		return out.String()
	}
	want("a single node", "leader")
	own := t.TempDir()
	if err := os.WriteFile(filepath.Join(own, "key"), []byte("value-of-the-node"), 0o600); err != nil {
		t.Fatal(err)
	}
	joinForQueries(t, c, TaskManagerOptions{Name: "bare", Secrets: secret.New(own)},
		func() ([]string, error) { return nil, errors.New("it has no weir-sql") })
	joinForQueries(t, c, TaskManagerOptions{Name: "keyless", Secrets: secret.New(t.TempDir())}, shell("printf keyless"))
	want("task managers that cannot", "leader")

	joinForQueries(t, c, TaskManagerOptions{Name: "able", Secrets: secret.New(own)},
		shell(`printf 'able %s' "$request"; head -c 200000 /dev/zero`))
	for range 5 { // they are tried in any order
		got := want("one that can", "able")
		if !strings.Contains(got, "value-of-the-node") || strings.Count(got, "\x00") != 200000 {
			t.Fatalf("got %d bytes that begin with %.200q, want the node's own secret and all output", len(got), got)
		}
	}
	call.OnlyHere = true
	want("a query that needs the leader's files", "leader")
	call.OnlyHere = false

	c.Offload.Lake = "secret:lake-path"
	for _, secrets := range []string{dir, own} {
		if err := os.WriteFile(filepath.Join(secrets, "lake-path"), []byte(t.TempDir()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want("a lake that only the leader sees", "leader")
	c.Offload.Lake = filepath.Join(dir, "lake")
	want("the shared lake", "able")

	if err := c.Jobs.DrainNode(c.memberList()[0].First, false); err != nil {
		t.Fatal(err)
	}
	want("a drained node", "leader")
	if left, _ := filepath.Glob(filepath.Join(dir, "lake", ".weir-*")); left != nil {
		t.Errorf("the lake still has %v", left)
	}
}

// A signalingWriter calls a function at each write.
type signalingWriter struct {
	io.Writer
	signal func()
}

func (w signalingWriter) Write(p []byte) (int, error) {
	if len(p) > 0 {
		w.signal()
	}
	return w.Writer.Write(p)
}

func TestQueryOnTaskManagerEnds(t *testing.T) {
	testenv.Part(t, "faults")
	c, dir := leaderOfQueries(t)
	ended := filepath.Join(dir, "ended")
	kill := joinForQueries(t, c, TaskManagerOptions{Name: "a"},
		shell("printf started; cat; printf ' canceled'; touch "+ended+"; exit 3"))
	call := offload.Call{Program: offload.Statement, Request: struct{}{}, Here: shell("printf leader")}

	// The answer of a canceled child still arrives, because it has the reads for the audit log.
	var out bytes.Buffer
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	exit, err := c.Offload.Run(ctx, call, signalingWriter{&out, cancel})
	if err != nil || exit.Code != 3 || out.String() != "started canceled" || os.Remove(ended) != nil {
		t.Fatalf("after a cancellation: %q, %+v, %v", &out, exit, err)
	}

	out.Reset()
	_, err = c.Offload.Run(t.Context(), call, signalingWriter{&out, kill})
	if err == nil || !strings.Contains(err.Error(), "task manager a was lost") || out.String() != "started" {
		t.Fatalf("after the loss of the node: %q, %v; want an error, and no second run", &out, err)
	}
	testenv.Eventually(t, "the child to end", func() bool { return os.Remove(ended) == nil })
}
