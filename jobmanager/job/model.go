package job

import "github.com/weirstream/weir/internal/model"

// The types that this package shares with package api.
type (
	Fate  = model.Fate
	Share = model.Share
)
