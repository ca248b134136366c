package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const root = "_outbox/"

// A Box is the outbox of one sink. Its store encrypts and decrypts objects if the process has a key.
type Box struct {
	deltalake.Store
	Folder string // of the sink's objects, with a slash at the end
}

// OpenBox opens the outbox of a sink. The suffix is appended to the folder's name, for a sink that wraps another one.
func OpenBox(ctx context.Context, stores objstore.Openers, env spi.Env, suffix string) (*Box, error) {
	store, err := seal.Outbox(ctx, stores, env.Settings)
	if err != nil {
		return nil, err
	}
	folder := path.Join(root, url.PathEscape(string(env.Pipeline)), url.PathEscape(string(env.Operator))+suffix)
	return &Box{Store: store, Folder: folder + "/"}, nil
}

// Has reports whether an object exists.
func (b *Box) Has(ctx context.Context, object string) (bool, error) {
	_, err := b.Stat(ctx, object)
	if errors.Is(err, deltalake.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Remove deletes delivered objects in the given order. A crash may leave any tail of the list.
func (b *Box) Remove(ctx context.Context, objects ...string) error {
	for _, object := range objects {
		if err := b.Delete(ctx, object); err != nil {
			return err
		}
		failpoint.Hit(failpoint.OutboxRemoved)
	}
	return nil
}

// A Handle is how a checkpoint refers to a staged object.
type Handle struct {
	Object string `json:"object,omitempty"` // empty in a handle that only marks an epoch
	Rows   int    `json:"rows,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"` // before encryption
	Last   bool   `json:"last,omitempty"`  // no row follows
}

// Prepared returns the answer to Prepare that consists of the handles.
func Prepared(handles []Handle) (p spi.Prepared) {
	for _, h := range handles {
		text, err := json.Marshal(h)
		if err != nil {
			panic(err) // a Handle has only plain fields
		}
		p.Handles = append(p.Handles, text)
	}
	return p
}

// ParseHandle decodes one of the handles that Prepared returned.
func ParseHandle(data []byte) (h Handle, err error) {
	if json.Unmarshal(data, &h) != nil || h.Object != "" && !strings.HasPrefix(h.Object, root) {
		return h, fmt.Errorf("a batch's handle is damaged: %q: %w", data, spi.ErrStop)
	}
	return h, nil
}

// parseBatches decodes handles that must each refer to an object.
func parseBatches(handles []dataflow.CommitHandle) (all []Handle, err error) {
	for _, ch := range handles {
		h, err := ParseHandle(ch.Data)
		if err != nil {
			return nil, err
		}
		if h.Object == "" {
			return nil, fmt.Errorf("a batch's handle names no object: %q: %w", ch.Data, spi.ErrStop)
		}
		all = append(all, h)
	}
	return all, nil
}
