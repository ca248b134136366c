package taken

import (
	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/spec"
)

// Codec is the spec.Endpoint.Codec of a source whose rows have a Shape.
var Codec = spec.CodecWithin(http.ValueField)

// Metadata is what a source knows about a record that it took into its log.
var Metadata = []spec.Metadata{spec.TimeMetadata("timestamp", "The time at which the record arrived.")}
