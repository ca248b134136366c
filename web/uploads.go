package web

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/node"
)

// uploads is the folder of uploaded packs. An upload lasts until one request has named it. The next start of the
// process removes those that none did.
type uploads string

func (dir uploads) add(_ *http.Request, body io.Reader) (api.Upload, error) {
	if err := os.MkdirAll(string(dir), 0o755); err != nil {
		return api.Upload{}, api.Wrap(api.Internal, err)
	}
	f, err := os.CreateTemp(string(dir), node.UploadPattern)
	if err != nil {
		return api.Upload{}, api.Wrap(api.Internal, err)
	}
	_, err = io.Copy(f, body)
	if err = errors.Join(err, f.Close()); err == nil {
		return api.Upload{Pack: f.Name()}, nil
	}
	dir.remove(f.Name())
	if as[*fs.PathError](err) {
		return api.Upload{}, api.Wrap(api.Internal, err)
	}
	return api.Upload{}, unreadable(err)
}

func isUpload(pack string) bool {
	matches, _ := filepath.Match(node.UploadPattern, filepath.Base(pack))
	return matches
}

// has reports whether a pack is named like an upload to this folder.
func (dir uploads) has(pack string) bool {
	return isUpload(pack) && filepath.Dir(pack) == filepath.Clean(string(dir))
}

// remove removes a pack if it is an upload. The cluster keeps its own copy under the pack's checksum.
func (dir uploads) remove(pack string) {
	if dir.has(pack) {
		_ = os.Remove(pack) // the next start removes what is left
	}
}
