package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/sftp/sftptest"
	"github.com/weirstream/weir/stream/spi"
)

// rested writes a file that nobody has touched for a minute.
func rested(t *testing.T, path, text string) {
	t.Helper()
	put(t, path, text)
	then := time.Now().Add(-time.Minute)
	if err := os.Chtimes(path, then, then); err != nil {
		t.Fatal(err)
	}
}

func names(t *testing.T, dir string) string {
	t.Helper()
	var out []string
	all, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range all {
		if name = filepath.Base(name); !glob.Hidden(name) {
			out = append(out, name)
		}
	}
	return strings.Join(out, " ")
}

// A file goes when a complete checkpoint has all of it, and not before; a new one may have its name.
func TestFilesGo(t *testing.T) {
	for _, tt := range []struct{ after, want, moved string }{
		{"delete", "b.txt", ""}, {"rename", "a.txt-2.done a.txt.done b.txt", ""}, {"move", "b.txt", "a-2.txt a.txt"},
	} {
		t.Run(tt.after, func(t *testing.T) {
			s, dir, moved := newStage(t), t.TempDir(), t.TempDir()
			env := s.env(0, 1, "path", dir, "watch_interval", "1h", "after", tt.after, "move_to", moved)
			var state []dataflow.SplitState
			for round := range 2 {
				rested(t, filepath.Join(dir, "a.txt"), fmt.Sprintf("%d\n%d\n", round, round))
				r := s.open(env, state)
				poll := func(until func() bool) {
					for !until() {
						var b lines
						if _, n, err := r.Poll(&b, 1, nil); err != nil || n > 0 && b.Values[0] != fmt.Sprint(round) {
							t.Fatalf("round %d: got %v: %v", round, b.Values, err)
						} else if n == 0 && !until() {
							s.await()
						}
					}
				}
				poll(func() bool { return r.Lag() == 2 })
				half := r.Snapshot()
				poll(func() bool { return r.Lag() == 0 && r.(spi.Supplier).Supply(nil)[0] == spi.Over })
				r.Completed(1, half)
				if round == 1 {
					rested(t, filepath.Join(dir, "b.txt"), "x\n")
				}
				if !strings.Contains(names(t, dir), "a.txt") {
					t.Fatal("it went too early")
				}
				state = r.Snapshot()
				before := r.(spi.Idler).NeedsCheckpoint()
				r.Completed(2, state)
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
				if after := r.(spi.Idler).NeedsCheckpoint(); !before || after {
					t.Errorf("needs a checkpoint while the file is there: %v, and afterwards: %v", before, after)
				}
			}
			if got, gone := names(t, dir), names(t, moved); got != tt.want || gone != tt.moved {
				t.Errorf("left %q and %q, want %q and %q", got, gone, tt.want, tt.moved)
			}
		})
	}
}

// Files that were read under another rule, or by another program, are told by their names.
func TestReadFilesArePassedOver(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	rested(t, filepath.Join(dir, "a.txt.COMPLETED"), "old\n")
	rested(t, filepath.Join(dir, "b.txt"), "new\n")
	for _, after := range []string{"keep", "delete", "rename"} {
		got := s.drain(s.open(s.env(0, 1, "path", dir, "after", after, "suffix", ".COMPLETED"), nil), -1, nil)
		if len(got) != 1 || got[0] != "new" {
			t.Errorf("%s: got %q", after, got)
		}
	}
}

// XML and Parquet files give lines of JSON wherever they lie, and reading goes on within them.
func TestContents(t *testing.T) {
	type row struct {
		ID   int64   `parquet:"id"`
		City *string `parquet:"city,optional"`
	}
	dir, rome, server := t.TempDir(), "Rome", sftptest.Start(t, 1)
	if err := parquet.WriteFile(filepath.Join(dir, "f.parquet"), []row{{1, &rome}, {2, nil}}); err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(dir, "f.xml"), "<a><row id='1'><city>Rome</city></row>\n<row id='2'/></a>")
	rested(t, filepath.Join(dir, "cut.xml"), "<a><row id='1'/>\n<row")
	for _, tt := range []struct {
		file, want string
		options    []string
	}{
		{"f.parquet", `{"id":1,"city":"Rome"} {"id":2,"city":null}`, []string{"content", "parquet"}},
		{"f.xml", `{"id":"1","city":"Rome"} {"id":"2"}`, []string{"content", "xml", "element", "row"}},
		{"cut.xml", `its XML is broken in line 2: unexpected EOF`, []string{"content", "xml", "element", "row"}},
	} {
		for _, place := range []string{"", "file://", "sftp://" + sftptest.User + "@" + server.Address} {
			s := newStage(t)
			options := append(slices.Clone(tt.options), "path", place+filepath.Join(dir, tt.file), "bad_records", "dead-letter")
			if strings.HasPrefix(place, "sftp") {
				options = append(options, "password", sftptest.Password, "host_key", server.HostKey)
			}
			env := s.env(0, 1, options...)
			var bad []spi.Rejected
			r := s.open(env, nil)
			got := s.drain(r, 1, &bad)
			at := r.Snapshot()
			got = append(got, s.drain(s.open(env, at), -1, &bad)...)
			for _, b := range bad {
				got = append(got, b.Error[strings.Index(b.Error, "its"):])
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%s%s: got %q", place, tt.file, got)
			}
		}
	}
}

// Files go from folder to folder as they are, each once, also where a commit is repeated and a name
// is taken, and also where they or the folder lie on a server.
func TestWholeFiles(t *testing.T) {
	for _, far := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprint(far), func(t *testing.T) { moveWhole(t, far[0], far[1]) })
	}
}

func moveWhole(t *testing.T, farIn, farOut bool) {
	s, in, out := newStage(t), t.TempDir(), t.TempDir()
	server := sftptest.Start(t, 1)
	put(t, filepath.Join(out, "a.bin"), "was there")
	rested(t, filepath.Join(in, "a.bin"), "\x00\xff\n")
	rested(t, filepath.Join(in, "b.bin"), strings.Repeat("b", 300_000))
	var all batchtest.Batch[filesdecl.File]
	from := s.env(0, 1, "path", in, "content", "whole")
	if farIn {
		from = remoteEnv(s, server, in, "content", "whole")
	}
	for _, line := range s.drain(s.open(from, nil), -1, nil) {
		f := (*filesdecl.File)(all.Extend(1))
		if err := json.Unmarshal([]byte(line), f); err != nil || f.Size != 3 && f.Size != 300_000 || !strings.HasSuffix(f.Path, filepath.Join(in, f.Name)) {
			t.Error(line, err)
		}
	}
	env := s.env(0, 1, "path", out)
	if farOut {
		env = remoteEnv(s, server, out)
	}
	if farIn {
		o := env.Connector.Options
		o["from"], o["from_password"], o["from_host_key"] = from.Connector.Options["path"], sftptest.Password, server.HostKey
	}
	env.Connector.Format, env.Elem, env.Value = "whole", typeFile, nil
	w, err := Sink{}.OpenWriter(t.Context(), env, nil)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := w.Write(&all, 0); n != 2 || err != nil {
		t.Fatal(n, err)
	}
	said := make(chan spi.Prepared, 1)
	w.Prepare(1, false, func(p spi.Prepared, err error) {
		if err != nil {
			t.Error(err)
		}
		said <- p
	})
	var handles []dataflow.CommitHandle
	for _, h := range (<-said).Handles {
		handles = append(handles, dataflow.CommitHandle{Data: h})
	}
	c, err := Sink{}.OpenCommitter(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := c.Commit(t.Context(), 1, handles); err != nil {
			t.Fatal(err)
		}
	}
	var sizes []int64
	for _, name := range strings.Fields(names(t, out)) {
		info, err := os.Stat(filepath.Join(out, name))
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, info.Size())
	}
	if !slices.Equal(sizes, []int64{3, 9, 300_000}) || !strings.HasSuffix(names(t, out), "a.bin b.bin") {
		t.Errorf("got %s of %v", names(t, out), sizes)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

// A source that has deleted its only file resumes, so that rows which wait in a sink are still delivered.
func TestResumeAfterTheFileWent(t *testing.T) {
	s, path := newStage(t), filepath.Join(t.TempDir(), "a.txt")
	rested(t, path, "1\n")
	env := s.env(0, 1, "path", path, "after", "delete")
	r := s.open(env, nil)
	s.drain(r, 1, nil)
	state := r.Snapshot()
	if err := errors.Join(r.Close(), os.Remove(path)); err != nil {
		t.Fatal(err)
	}
	state[0].Position = fmt.Appendf(nil, `{"next":2,"size":2,"line":2,"text":true,"done":true,"mod":%d}`, 1)
	s.open(env, state)
	if _, err := (Source{}).Open(t.Context(), env, nil, nil); err == nil {
		t.Error("a new source accepts a file that is not there")
	}
}
