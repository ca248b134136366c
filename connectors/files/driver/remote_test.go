package driver

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/sftp/sftptest"
	"github.com/weirstream/weir/stream/spi"
)

func remoteEnv(s *stage, server *sftptest.Server, path string, options ...string) spi.Env {
	return s.env(0, 1, append(options, "path", "sftp://"+sftptest.User+"@"+server.Address+path, "password", sftptest.Password, "host_key", server.HostKey)...)
}

// Files of a server are read as local ones are, each line once, wherever a job begins again and whenever the
// connection is cut.
func TestReadServer(t *testing.T) {
	s, server, dir := newStage(t), sftptest.Start(t, 1), t.TempDir()
	for name, text := range map[string]string{"in/a.txt": "a1\na2\na3\n", "in/b.csv": "b1\n", "in/.c.txt": "c1\n", "old/d.txt": "d1"} {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		rested(t, filepath.Join(dir, name), text)
	}
	for path, want := range map[string]string{"/in": "a1 a2 a3 b1", "/in/*.txt": "a1 a2 a3", "/*/*.txt": "a1 a2 a3 d1", "/old/d.txt": "d1", "/**/*.txt": "a1 a2 a3 d1", "/in/**": "a1 a2 a3 b1"} {
		if got := s.drain(s.open(remoteEnv(s, server, dir+path), nil), -1, nil); strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", path, got, want)
		}
	}

	var at []dataflow.SplitState
	var got []string
	for range 4 {
		r := s.open(remoteEnv(s, server, dir+"/in", "watch_interval", "1ms"), at)
		var b lines
		for n := 0; n == 0; {
			var err error
			if _, n, err = r.Poll(&b, 1, nil); err != nil {
				t.Fatal(err)
			}
			if n == 0 {
				s.await()
			}
		}
		got, at = append(got, b.Values...), r.Snapshot()
		server.Cut()
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	r := s.open(remoteEnv(s, server, dir+"/in", "watch_interval", "1ms"), at)
	put(t, filepath.Join(dir, "in/e.txt"), "e1\n")
	f, err := os.OpenFile(filepath.Join(dir, "in/a.txt"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("a4\n"); err != nil {
		t.Fatal(err)
	}
	f.Close()
	server.Cut()
	got = append(got, s.drain(r, 2, nil)...)
	if slices.Sort(got); strings.Join(got, " ") != "a1 a2 a3 a4 b1 e1" {
		t.Errorf("over restarts: %q", got)
	}
}

// What was read goes, and nothing that has the name in question is lost.
func TestServerFilesGo(t *testing.T) {
	for after, want := range map[string]string{"delete": "done/a.txt=old gone/a.txt=a1", "rename": "done/a.txt=old in/a.txt.done=a1", "move": "done/a-2.txt=a1 done/a.txt=old"} {
		t.Run(after, func(t *testing.T) {
			s, server, dir := newStage(t), sftptest.Start(t, 1), t.TempDir()
			for _, folder := range []string{"in", "done"} {
				if err := os.Mkdir(filepath.Join(dir, folder), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			rested(t, filepath.Join(dir, "in/a.txt"), "a1")
			put(t, filepath.Join(dir, "done/a.txt"), "old")
			if after == "delete" {
				put(t, filepath.Join(dir, "in", strings.Repeat("a", 250)), "") // no other name that tells so much has room
			}
			options := []string{"after", after}
			if after == "move" {
				options = append(options, "move_to", dir+"/done")
			}
			r := s.open(remoteEnv(s, server, dir+"/in", options...), nil)
			s.drain(r, -1, nil)
			r.(interface {
				Completed(dataflow.Epoch, []dataflow.SplitState)
			}).Completed(1, r.Snapshot())
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			var got []string
			names, err := filepath.Glob(filepath.Join(dir, "*", "*"))
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range names {
				b, err := os.ReadFile(name)
				if err != nil {
					t.Fatal(err)
				}
				rel, _ := filepath.Rel(dir, name)
				if _, _, of, ok := setAside(filepath.Base(name)); ok {
					rel = "gone/" + of
				}
				got = append(got, rel+"="+string(b))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}

// Files appear on a server when their epoch is committed, once however often that is said; what a dead writer
// left goes.
func TestWriteServer(t *testing.T) {
	s, server, dir := newStage(t), sftptest.Start(t, 1), filepath.Join(t.TempDir(), "out")
	env := remoteEnv(s, server, dir)
	w := s.writer(env)
	s.write(w, "a", "b")
	handles, err := prepare(w, 0, 1)
	if err != nil || len(handles) != 1 {
		t.Fatal(handles, err)
	}
	if got := visible(t, dir); len(got) != 0 {
		t.Errorf("before the commit: %q", got)
	}
	s.write(w, "lost")
	c, err := Sink{}.OpenCommitter(context.Background(), env)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 2 {
		if _, err := c.Commit(context.Background(), 1, handles); err != nil {
			t.Fatal(err)
		}
		server.Cut()
	}
	w = s.writer(env)
	s.write(w, "c")
	if handles, err = prepare(w, 0, 2); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Commit(context.Background(), 2, handles); err != nil {
		t.Fatal(err)
	}
	if got := visible(t, dir); strings.Join(got, " ") != "a b c" {
		t.Errorf("got %q", got)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, pendingFolder, "*")); len(left) != 0 {
		t.Errorf("left behind: %q", left)
	}
}

// What an upload brings when it had paused for long is not lost, though its file was read and went; others go for good.
func TestUploadGoesOn(t *testing.T) {
	for _, pattern := range []string{"/in/*.txt", "/**"} {
		t.Run(pattern, func(t *testing.T) { testUploadGoesOn(t, pattern) })
	}
}

func testUploadGoesOn(t *testing.T, pattern string) {
	s, server, top := newStage(t), sftptest.Start(t, 1), t.TempDir()
	dir := filepath.Join(top, "in")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(dir, "whole.txt"), "w\n")
	upload, err := os.Create(filepath.Join(dir, "a.txt"))
	if err != nil {
		t.Fatal(err)
	}
	defer upload.Close()
	if _, err := upload.WriteString("a1\n"); err != nil {
		t.Fatal(err)
	}
	fake, log := clock.NewFake(time.Now()), new(strings.Builder)
	env := remoteEnv(s, server, top+pattern, "after", "delete", "watch_interval", "1s")
	env.Log = slog.New(slog.NewTextHandler(log, nil))
	open := func() spi.Reader {
		r, err := Source{Clock: fake}.Open(context.Background(), env, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := open()
	if got := s.drain(r, 2, nil); len(got) != 2 {
		t.Fatalf("got %q", got)
	}
	resting := func() bool {
		r := r.(*reader)
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.ContainsFunc(r.splits, func(s *split) bool { return fake.Monotonic()-s.since < uploaded })
	}
	for len(names(t, dir)) > 0 {
		if s.drainOnce(r); resting() { // not for so long that they go for good
			fake.Advance(uploaded)
		}
		r.(completer).Completed(1, r.Snapshot())
	}
	if _, err := upload.WriteString("a2\n"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		fake.Advance(asideFor)
		r = open()
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Fatalf("left %v: %v", left, err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, left[0].Name())); err != nil || string(b) != "a1\na2\n" || !strings.Contains(log.String(), left[0].Name()) {
		t.Errorf("%s has %q (%v), and the log says %s", left[0], b, err, log)
	}
}
