package node

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// secretsOf returns those of a node, which has one.
func secretsOf(t *testing.T, name, value string) *secret.Store {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(value), 0o600); err != nil {
		t.Fatal(err)
	}
	return secret.New(dir)
}

// A node whose folder of checkpoints only has the same name is refused, though an earlier cluster has used it. Here
// a secret makes one name mean two folders.
func TestFolderThatIsNotShared(t *testing.T) {
	t.Parallel()
	start := func(folder string, join ...string) (*JobManager, error) {
		return StartJobManager(t.Context(), JobManagerOptions{Join: join, API: func(*Cluster) http.Handler { return nil }, Options: Options{
			Dir: t.TempDir(), Checkpoints: "file://${secret:at}?sync=off", Lake: "mem://", Slots: -1, TaskManagers: "127.0.0.1:0", Secrets: secretsOf(t, "at", folder)}})
	}
	left := t.TempDir()
	var last *JobManager
	for _, folder := range []string{left, t.TempDir()} {
		j, err := start(folder)
		if err != nil {
			t.Fatal(err)
		}
		defer j.Close()
		testenv.Eventually(t, "a leader", func() bool { return j.Leads() != nil })
		last = j
	}
	_, jm := start(left, last.Address())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tm := RunTaskManager(ctx, TaskManagerOptions{JobManager: last.Address(), Dir: t.TempDir(), Secrets: secretsOf(t, "at", left)})
	for who, err := range map[string]error{"job manager": jm, "task manager": tm} {
		if err == nil || !strings.Contains(err.Error(), "this "+who+" does not see the cluster's checkpoints") || strings.Contains(err.Error(), "sync=off") {
			t.Errorf("the %s: %v", who, err)
		}
	}
}

// The URLs of checkpoints and of the lake may name secrets.
func TestStoresBySecrets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Checkpoints: "file://${secret:at}/checkpoints", Lake: "file://${secret:at}/lake", Secrets: secretsOf(t, "at", dir),
		Jobs: map[string]Build{"count": steadyJob(100)}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(token.WithCaller(t.Context(), token.Caller{Name: "anna", Role: token.Submitter}), RunRequest{Pack: "count"}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the end", func() bool { return c.Jobs.Jobs()[0].Phase == fsm.Finished })
	if rows := tableRows(t, dir); rows != 100 {
		t.Errorf("the table has %d rows", rows)
	}
}

// Refusals that name a store leave its keys out.
func TestRefusalsHaveNoKeys(t *testing.T) {
	const at = "s3://bucket/x?secret_key=canary"
	_, outside := driver.Locate("../t", at)
	elsewhere := func(theirs, ours string) string {
		return peerInfo{Checkpoints: ours}.conflict("jm1:6123", peerInfo{Checkpoints: theirs}).Error()
	}
	for _, text := range []string{elsewhere(at, at+"2"), elsewhere(at, "/data"), elsewhere("/data", at), outside.Error(), checkMarker(t.Context(), objstore.NewMem(nil), "m", "node", at).Error()} {
		if strings.Contains(text, "canary") || !strings.Contains(text, "s3://bucket/x") {
			t.Error(text)
		}
	}
}
