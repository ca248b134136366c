package supervisor

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/taskmanager/process"
)

// values keeps JSON in the object store, with placeholders for the secrets that the node knows.
type values struct {
	store   objstore.Store
	secrets *secret.Store
	masker  *process.Masker
}

// hasSecret reports whether JSON contains text that the task's log would mask.
func (v values) hasSecret(raw json.RawMessage) bool {
	text := strings.NewReplacer(`\u0026`, "&", `\u003c`, "<", `\u003e`, ">").Replace(string(raw)) // encoding/json escapes these
	return v.masker.Hide(text) != text
}

func (v values) put(ctx context.Context, key string, raw json.RawMessage) error {
	if v.hasSecret(raw) {
		raw = v.secrets.HideJSON(raw)
	}
	return objstore.PutBytes(ctx, v.store, key, raw)
}

// get returns nil if there is no such object.
func (v values) get(ctx context.Context, key string) (json.RawMessage, error) {
	raw, err := objstore.ReadAll(ctx, v.store, key)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return v.secrets.RevealJSON(raw)
}

// segment turns a user's text into one segment of an object's key.
func segment(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}
