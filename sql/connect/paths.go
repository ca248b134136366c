package connect

import (
	"errors"

	"github.com/weirstream/weir/internal/syntax"
)

// location returns a script's path as an absolute path or a URL that Weir opens. It has no secrets.
func (r *request) location(path string) (string, error) { return "", errors.ErrUnsupported }

// tableAt returns the name by which SQL reaches the Delta table at a script's path.
func (r *request) tableAt(path string) (syntax.Name, error) { return nil, errors.ErrUnsupported }

// setStorage applies a setting of Hadoop, such as fs.s3a.endpoint. A nil value resets it.
func (r *request) setStorage(key string, value *string) error { return errors.ErrUnsupported }
