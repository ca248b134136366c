package driver

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/sftp/sftptest"
	"github.com/weirstream/weir/stream/spi"
)

// land returns a folder with files that each have their quoted name as their only line.
func land(t *testing.T, names ...string) string {
	dir := t.TempDir() + "/_landing"
	for _, name := range names {
		check(t, os.MkdirAll(path.Dir(dir+"/"+name), 0o777))
		rested(t, dir+"/"+name, fmt.Sprintf("%q\n", name))
	}
	return dir
}

// envAt returns the environment of a source that reads a local path through some kind of disk.
func (s *stage) envAt(kind, at string, options ...string) spi.Env {
	switch kind {
	case "sftp":
		return remoteEnv(s, sftptest.Start(s.t, 1), at, options...)
	case "store":
		at = "file://" + at
	}
	return s.env(0, 1, append(options, "path", at)...)
}

func (s *stage) count(name string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[name]
}

// A watcher is a watching source that lists only when its test says so.
type watcher struct {
	*stage
	r     *reader
	clock *clock.Fake
}

func (s *stage) watch(env spi.Env, restored []dataflow.SplitState) watcher {
	fake := clock.NewFake(time.Now())
	env.Connector.Options["watch_interval"] = "1s"
	r := must(Source{Clock: fake}.open(s.t.Context(), env, restored))
	s.t.Cleanup(func() { r.Close() })
	return watcher{s, r, fake}
}

// stopped follows the rows of a source that stops its job.
const stopped = "(stopped)"

// after lets time pass, and returns the rows up to the end of the listing that this causes.
func (w watcher) after(d time.Duration) string {
	check(w.t, w.clock.AwaitPending(w.t.Context(), 1))
	w.clock.Advance(d)
	check(w.t, w.clock.AwaitPending(w.t.Context(), 1))
	var rows []string
	for w.r.Lag() > 0 {
		var b lines
		_, _, err := w.r.Poll(&b, 50, nil)
		if errors.Is(err, spi.ErrStop) {
			return strings.Join(append(rows, stopped), " ")
		}
		check(w.t, err)
		rows = append(rows, b.Values...)
		runtime.Gosched()
	}
	return strings.Join(rows, " ")
}

func TestSkippedEntriesAreReported(t *testing.T) {
	dir := land(t, "a b+%41.x", "_SUCCESS", ".a.crc", "_b.x", "c.x._COPYING_", "day/d.x", "_temporary/e.x", "_p=1/f.x")
	for _, tt := range []struct {
		kinds, pattern, rows, noted string
		files, folders              int64
	}{
		{"local sftp", "", "a b+%41.x", "_b.x", 2, 3},
		{"store", "", "_p=1/f.x,a b+%41.x,day/d.x", "_COPYING_", 2, 1},
		{"local sftp store", "/*/*.x", "_p=1/f.x,day/d.x", "_temporary", 0, 1},
		{"local sftp store", "/**/*.x", "a b+%41.x,day/d.x", "_p=1", 1, 2},
		{"local sftp store", "/_t*/*", "_temporary/e.x", "", 0, 0},
		{"local sftp store", "/_temporary", "_temporary/e.x", "", 0, 0},
		{"local sftp store", "/*._COPYING_", "c.x._COPYING_", "", 0, 0},
	} {
		for kind := range strings.FieldsSeq(tt.kinds) {
			s, notes := newStage(t), ""
			env := s.envAt(kind, dir+tt.pattern)
			env.Note = func(text string) { notes += text }
			rows := strings.ReplaceAll(strings.Join(s.drain(s.open(env, nil), -1, nil), ","), `"`, "")
			files, folders := s.count(filesdecl.SkippedFiles), s.count(filesdecl.SkippedFolders)
			if rows != tt.rows || files != tt.files || folders != tt.folders || !strings.Contains(notes, tt.noted) {
				t.Errorf("%s %s: rows %s, %d files, %d folders: %s", kind, tt.pattern, rows, files, folders, notes)
			}
		}
	}
}

func TestLaterSkipsAreCountedOnce(t *testing.T) {
	for kind, create := range map[string]func(dir string){
		"local": func(dir string) { check(t, os.Symlink("nowhere", dir+"/b")) },
		"sftp":  func(dir string) { put(t, dir+"/b.filepart", "b\n") },
		"store": func(dir string) { put(t, dir+"/b\x01", "b\n") },
	} {
		s, dir := newStage(t), land(t, "a")
		w := s.watch(s.envAt(kind, dir), nil)
		create(dir)
		rows := w.after(uploaded) + w.after(uploaded) + w.after(uploaded)
		if n := s.count(filesdecl.SkippedFiles); rows != `"a"` || n != 1 {
			t.Errorf("%s: rows %s, and %d skipped files", kind, rows, n)
		}
	}
}

// A restored source neither reads nor deletes subfolders, or the uncommitted files that its checkpoint has.
func TestRestoredSourceLeavesFolders(t *testing.T) {
	s, dir := newStage(t), land(t, "a", "day/b", "_temporary/c")
	old := []dataflow.SplitState{{Split: dir + "/_temporary/c", Position: []byte(`{"next":0,"size":15,"more":true}`)}}
	r := s.open(s.envAt("local", dir, "after", "delete"), old)
	rows := s.drain(r, -1, nil)
	untilGone(t, r, dir+"/a")
	check(t, r.Close())
	left := names(t, dir+"/day") + names(t, dir+"/_temporary")
	if len(rows) != 1 || left != "bc" || s.count(filesdecl.SkippedFolders) != 2 {
		t.Errorf("rows %q, left %q, counted %v", rows, left, s.counts)
	}
}

// The control is a pause that is longer than the source waits.
func TestUploadPausesWithinALine(t *testing.T) {
	for pause, want := range map[time.Duration]string{uploaded - time.Second: "1||2345", uploaded: "1|23|45"} {
		s, name := newStage(t), t.TempDir()+"/a"
		rested(t, name, "1\n23")
		w := s.watch(s.envAt("sftp", name), nil)
		rows := w.after(0) + "|" + w.after(pause) + "|"
		put(t, name, "1\n2345\n")
		if rows += w.after(time.Second); rows != want {
			t.Errorf("a pause of %v: got %s, want %s", pause, rows, want)
		}
	}
}

func TestTemporaryNameIsReadOnce(t *testing.T) {
	s, dir := newStage(t), land(t, "a.part", "b.tmp")
	w := s.watch(s.envAt("sftp", dir), nil)
	early := w.after(time.Second)
	check(t, os.Rename(dir+"/a.part", dir+"/a"))
	if rows := w.after(uploaded); early != "" || rows != `"a.part" "b.tmp"` {
		t.Errorf("got %q and %q", early, rows)
	}
}

func TestBoundedSourceWaitsForTheLastLine(t *testing.T) {
	for _, kind := range []string{"local", "sftp"} {
		s, fake := newStage(t), clock.NewFake(time.Now())
		upload := must(os.Create(t.TempDir() + "/a"))
		must(upload.WriteString("1\n23"))
		r := must(Source{Clock: fake}.open(t.Context(), s.envAt(kind, upload.Name()), nil))
		for range 10 {
			check(t, fake.AwaitPending(t.Context(), 1))
			fake.Advance(time.Second)
		}
		must(upload.WriteString("45"))
		check(t, upload.Close())
		stop := batchtest.Walk(t, fake)
		if rows := s.drain(r, -1, nil); !slices.Equal(rows, []string{"1", "2345"}) {
			t.Errorf("%s: got %q", kind, rows)
		}
		stop()
		check(t, r.Close())
	}
}

// cannedFTP starts a server that answers the commands in listings with their texts, and has the files a, b and "c d".
func cannedFTP(t *testing.T, listings map[string]string) (url string) {
	control, data := must(net.Listen("tcp", "127.0.0.1:0")), must(net.Listen("tcp", "127.0.0.1:0"))
	replies := map[string]string{
		"USER": "230 ok", "TYPE": "200 ok", "PWD": `257 "/"`, "CWD /in": "250 ok",
		"EPSV": fmt.Sprintf("229 ok (|||%d|)", data.Addr().(*net.TCPAddr).Port),
	}
	if listings["MLSD"] != "" {
		replies["FEAT"] = "211-features\r\n MLST\r\n211 end"
	}
	for _, name := range []string{"a", "b", "c d"} {
		replies["SIZE /in/"+name], listings["RETR /in/"+name] = fmt.Sprint("213 ", len(name)+1), name+"\n"
	}
	serve := func(c *textproto.Conn) {
		defer c.Close()
		var transfer net.Conn
		c.PrintfLine("220 ready")
		for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
			reply := cmp.Or(replies[line], replies[strings.Fields(line)[0]], "550 no")
			if text, ok := listings[line]; ok {
				fmt.Fprint(transfer, text)
				transfer.Close()
				reply = "150 ok\r\n226 done"
			}
			c.PrintfLine("%s", reply)
			if line == "EPSV" {
				transfer, _ = data.Accept()
			}
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := control.Accept(); err == nil; conn, err = control.Accept() {
			wg.Go(func() { serve(textproto.NewConn(conn)) })
		}
	})
	t.Cleanup(func() { control.Close(); data.Close(); wg.Wait() })
	return "ftp://ann@" + control.Addr().String() + "/in"
}

func TestFTPListingLines(t *testing.T) {
	const (
		plain = "total 8\r\ndrwxr-xr-x 2 u g 0 Jan 05 10:15 ..\r\n-rw-r--r-- 1 u g 2 Jan 05 10:15 a\r\n"
		odd   = plain + "-rw-r--r--. 1 u g 2 Jan 05 10:15 b\r\n-rw-r--r-- 1 u g 4 5. Okt 10:15 c d\r\n"
		facts = "type=cdir; /in\r\ntype=file;size=2; a\r\ntype=file;size=2;modify=0; b\r\n c d\r\n"
	)
	for name, tt := range map[string]struct {
		listings map[string]string
		rows     string
		skipped  int64
	}{
		"plain":     {map[string]string{"LIST -a": plain}, "a", 0},
		"odd":       {map[string]string{"LIST -a": odd, "NLST": "a\r\n./b\r\nc d\r\n"}, "a b c d", 0},
		"no NLST":   {map[string]string{"LIST -a": odd}, "a", 2},
		"padded":    {map[string]string{"LIST -a": "-rw-r--r-- 1 u g 2 Jan 05 2020  b\n", "NLST": "b\n"}, "b", 0},
		"forbidden": {map[string]string{"LIST -a": plain + "-rw------- 1 u g 2 Jan 05 10:15 z\r\n"}, "a", 1},
		"MLSD":      {map[string]string{"MLSD": facts}, "a b c d", 0},
	} {
		s := newStage(t)
		w := s.watch(s.env(0, 1, "path", cannedFTP(t, tt.listings), "password", "x"), nil)
		rows := w.after(0) + w.after(time.Second) + w.after(time.Second)
		if n := s.count(filesdecl.SkippedFiles) + s.count(filesdecl.SkippedFolders); rows != tt.rows || n != tt.skipped {
			t.Errorf("%s: rows %q, and %d skipped", name, rows, n)
		}
	}
}
