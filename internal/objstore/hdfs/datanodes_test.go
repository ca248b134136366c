package hdfs

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

func TestReplay(t *testing.T) {
	const text = "0123456789"
	begun := strings.NewReader("-" + text)
	_, err := begun.ReadByte()
	must(t, err)
	for _, body := range []io.Reader{begun, bytes.NewBufferString(text)} {
		r := newReplay(body)
		for _, n := range []int{4, 2, 7, 20, 20} {
			if got, err := io.ReadAll(io.LimitReader(r, int64(n))); err != nil || string(got) != text[:min(n, len(text))] {
				t.Errorf("%T, %d bytes: %q, %v", body, n, got, err)
			}
			must(t, r.rewind())
		}
		r.close()
	}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "absent"))
	r := newReplay(bytes.NewBufferString(text))
	defer r.close()
	if got, err := io.ReadAll(r); err != nil || string(got) != text || r.rewind() == nil {
		t.Errorf("without a temporary folder: %q, %v", got, err)
	}
}

// A trigger is an empty reader that acts when it is read.
type trigger func()

func (f trigger) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// One of three DataNodes is lost in the second of a stream's three blocks, and the NameNode keeps assigning it.
func TestUploadSurvivesLostDataNode(t *testing.T) {
	testenv.Part(t, "stores")
	server := startServer(t, "replicated", "17832", t.TempDir())
	s, ctx := open(t, "hdfs://127.0.0.1:17832/data"), t.Context()
	body := make([]byte, 10<<20)
	rand.Read(body)
	lose := trigger(func() { server("lose") })
	must(t, s.PutIfAbsent(ctx, "during", io.MultiReader(bytes.NewReader(body[:6<<20]), lose, bytes.NewReader(body[6<<20:])), -1))
	if lost := s.link.lost.current(); len(lost) != 1 {
		t.Errorf("lost DataNodes: %v", lost)
	}
	clear(s.link.lost.since) // as in a process that starts after the loss
	must(t, objstore.PutBytes(ctx, s, "after", body))
	for _, key := range []string{"during", "after"} {
		if got, err := objstore.ReadAll(ctx, s, key); err != nil || !bytes.Equal(got, body) {
			t.Errorf("%s: %d bytes, %v", key, len(got), err)
		}
	}

	c, err := s.link.acquire()
	must(t, err)
	defer c.release()
	control, err := c.Create("/control")
	must(t, err)
	if _, err = control.Write(body); !hdfs.IsErrWritePipelineFailed(err) {
		t.Errorf("an upload that does not avoid the DataNode: %v", err)
	}

	lose()
	if err := objstore.PutBytes(ctx, s, "alone", body); !errors.Is(err, objstore.ErrRetry) || !strings.Contains(fmt.Sprint(err), "only 1 of") {
		t.Errorf("with one replica of three: %v", err)
	}
	if files, err := c.ReadDir(s.root); err != nil || len(files) != 2 {
		t.Errorf("%d files remain, %v", len(files), err)
	}
}
