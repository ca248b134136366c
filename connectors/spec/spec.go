package spec

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// A Spec describes a connector, which is a source, a sink or both.
type Spec struct {
	Name   string // as flows and SQL spell it
	Kind   string // as a job's graph spells it, if that differs
	Source *Source
	Sink   *Sink

	// LakeStores are the object stores that can hold the lake. Only the connector of the lake's tables sets them.
	LakeStores objstore.Openers
}

// An Endpoint is what the descriptions of sources and sinks have in common.
type Endpoint struct {
	Name, Kind string // NewRegistry copies them from the Spec

	Doc     string // what is read or written; it completes "reads ..." or "writes ..."
	Options []Option
	GoOnly  bool // it needs a function of a Go job, so front ends do not offer it

	ExactlyOnce bool
	Guarantee   string // why delivery is exactly once, or why not

	// BadRecords says that the driver follows spi.BadRecordsOption for what it cannot decode or write.
	BadRecords bool

	// Codec returns the spi.Env.Value for rows of a type. If it is nil, the format encodes the whole row.
	Codec func(format string, elem reflect.Type) (spi.Codec, error)
}

// Offered returns the options that a front end offers.
func (e *Endpoint) Offered() []Option {
	return slices.DeleteFunc(slices.Clone(e.Options), func(o Option) bool { return o.Internal })
}

// Stores reports whether the driver knows an option by this stored name.
func (e *Endpoint) Stores(name string) bool {
	return slices.ContainsFunc(StoredOptions(e.Options), func(o Option) bool { return o.Name == name })
}

// A DatasetKind says what the name of a Dataset means.
type DatasetKind string

// The kinds of datasets. A connector may define further ones.
const (
	LakeTable     DatasetKind = "lake table" // a name as in SQL, a path or a URL
	Topic         DatasetKind = "topic"      // of Kafka
	TopicPattern  DatasetKind = "topic pattern"
	DatabaseTable DatasetKind = "database table"
	Files         DatasetKind = "files" // a path, a pattern or a URL
	Address       DatasetKind = "address"
)

// A Dataset is something outside a job that a source reads or a sink writes.
type Dataset struct {
	Kind       DatasetKind
	Name       string
	Connection string // the named connection or the URL of the server, where the name alone is ambiguous
}

// ConnectionOption is the option that names a connection of the cluster's configuration.
const ConnectionOption = "connection"

// Datasets returns what a declaration with these stored options reads or writes.
func (e *Endpoint) Datasets(options map[string]string) (all []Dataset) {
	stored, connection := StoredOptions(e.Options), ""
	for _, o := range stored {
		if o.Name == ConnectionOption || o.Name == "url" && o.Dataset == "" {
			connection = cmp.Or(options[o.Name], o.Default, connection)
		}
	}
	for _, o := range stored {
		if o.Dataset == "" || options[o.Name] == "" {
			continue
		}
		names := []string{options[o.Name]}
		if o.Type == List {
			names = strings.Split(names[0], ",")
		}
		for _, name := range names {
			all = append(all, Dataset{o.Dataset, name, connection})
		}
	}
	return all
}

// A Registry is the set of connectors that a program knows. It is immutable.
type Registry struct {
	sources []*Source
	sinks   []*Sink
	stores  objstore.Openers
}

// NewRegistry returns a registry of connectors, in the order in which messages list them.
func NewRegistry(specs ...Spec) *Registry { return new(Registry).With(specs...) }

// With returns a registry that has further connectors.
func (r *Registry) With(specs ...Spec) *Registry {
	out := &Registry{slices.Clone(r.sources), slices.Clone(r.sinks), r.stores}
	for _, s := range specs {
		if s.LakeStores != nil {
			out.stores = s.LakeStores
		}
		if s.Source != nil {
			source := *s.Source
			source.Name, source.Kind = s.Name, cmp.Or(s.Kind, s.Name)
			out.sources = append(out.sources, &source)
		}
		if s.Sink != nil {
			sink := *s.Sink
			sink.Name, sink.Kind = s.Name, cmp.Or(s.Kind, s.Name)
			out.sinks = append(out.sinks, &sink)
		}
	}
	return out
}

// LakeStores returns the object stores through which lookups and failover sinks reach the lake. They are those of the
// Delta connector. Without that connector, or with a nil registry, the lake must be a local folder.
func (r *Registry) LakeStores() objstore.Openers {
	if r == nil {
		return nil
	}
	return r.stores
}

// Sources returns the sources that front ends offer.
func (r *Registry) Sources() []*Source {
	return slices.DeleteFunc(slices.Clone(r.sources), func(s *Source) bool { return s.GoOnly })
}

// Sinks returns the sinks that front ends offer.
func (r *Registry) Sinks() []*Sink {
	return slices.DeleteFunc(slices.Clone(r.sinks), func(s *Sink) bool { return s.GoOnly })
}

// Source returns the source that front ends offer under a name, or nil.
func (r *Registry) Source(name string) *Source {
	return find(r.Sources(), func(s *Source) bool { return s.Name == name })
}

// Sink returns the sink that front ends offer under a name, or nil.
func (r *Registry) Sink(name string) *Sink {
	return find(r.Sinks(), func(s *Sink) bool { return s.Name == name })
}

func find[T any](all []*T, match func(*T) bool) *T {
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i]
	}
	return nil
}

// linkedSinks returns the sinks whose drivers a worker has.
func (r *Registry) linkedSinks() (all []*Sink) {
	for _, s := range r.sinks {
		if !s.InJob {
			all = append(all, s)
		}
		if s.Mirror != nil {
			all = append(all, s.Mirror)
		}
	}
	return all
}

// SinkOfKind returns the sink whose driver a worker has under a kind, or nil.
func (r *Registry) SinkOfKind(kind string) *Sink {
	return find(r.linkedSinks(), func(s *Sink) bool { return s.Kind == kind })
}

// SourceDrivers returns the source drivers by kind. The map belongs to the caller.
func (r *Registry) SourceDrivers() map[string]spi.SourceDriver {
	drivers := map[string]spi.SourceDriver{}
	for _, s := range r.sources {
		drivers[s.Kind] = s.Driver
	}
	return drivers
}

// SinkDrivers returns the sink drivers by kind. The map belongs to the caller.
func (r *Registry) SinkDrivers() map[string]spi.SinkDriver {
	drivers := map[string]spi.SinkDriver{}
	for _, s := range r.linkedSinks() {
		drivers[s.Kind] = s.Driver
	}
	return drivers
}

// endpoint describes the connector of an operator. The description is empty if the job brings its own connector.
func (r *Registry) endpoint(op dataflow.Operator) *Endpoint {
	c := op.Connector
	if c == nil || c.Own {
		return new(Endpoint)
	}
	if s := find(r.sources, func(s *Source) bool { return s.Kind == c.Kind }); s != nil && op.Kind == dataflow.KindSource {
		return &s.Endpoint
	}
	if s := r.SinkOfKind(c.Kind); s != nil && op.Kind == dataflow.KindSink {
		return &s.Endpoint
	}
	return new(Endpoint)
}

// CatchesUp reports whether an operator of a stored graph is a source with Source.CatchesUp.
func (r *Registry) CatchesUp(op dataflow.Operator) bool {
	return op.Kind == dataflow.KindSource &&
		slices.ContainsFunc(r.sources, func(s *Source) bool { return s.CatchesUp && s.Kind == op.Connector.Kind })
}

// Datasets returns what an operator of a stored graph reads or writes.
func (r *Registry) Datasets(op dataflow.Operator) []Dataset {
	if op.Connector == nil {
		return nil
	}
	return r.endpoint(op).Datasets(op.Connector.Options)
}

// ValueCodec returns the codec of an operator's format: for its rows, or for the value within them.
func (r *Registry) ValueCodec(op dataflow.Operator, elem reflect.Type) (spi.Codec, error) {
	if elem == RecordType {
		elem = reflect.TypeFor[[]byte]()
	}
	if own := r.endpoint(op).Codec; own != nil {
		return own(op.Connector.Format, elem)
	}
	return formats.Codec(op.Connector.Format, elem)
}

// CodecWithin returns an Endpoint.Codec for a source whose rows may wrap the value in a struct, such as kafka.Message.
func CodecWithin(valueField func(row reflect.Type) (reflect.StructField, bool)) func(string, reflect.Type) (spi.Codec, error) {
	return func(format string, elem reflect.Type) (spi.Codec, error) {
		if value, ok := valueField(elem); ok {
			elem = value.Type
		}
		return formats.Codec(format, elem)
	}
}
