package web

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/node"
)

// An upload is gone once it was asked to run; a pack that somebody keeps stays.
func TestUploadsAreRemoved(t *testing.T) {
	t.Parallel()
	_, keeper, h := guarded(t, node.Options{})
	c := Client(h).WithToken(keeper.Secret)
	up, err := c.UploadPack(t.Context(), strings.NewReader("no pack"))
	noError(t, err)
	own := filepath.Join(t.TempDir(), "upload-mine.wj")
	noError(t, os.WriteFile(own, []byte("no pack"), 0o644))
	for _, path := range []string{up.Pack, own} {
		wantCode(t, path, errorOf(c.RunJob(t.Context(), api.JobRequest{Pack: path})), api.Refused)
	}
	if left, err := os.ReadDir(filepath.Dir(up.Pack)); err != nil || len(left) > 0 {
		t.Errorf("left after the run: %v, %v", left, err)
	}
	if _, err := os.Stat(own); err != nil {
		t.Error(err)
	}
}
