package secret

import (
	"context"
	"fmt"
	"log/slog"
)

// Handler returns one that hides secrets in what it passes on to h.
func (s *Store) Handler(h slog.Handler) slog.Handler { return &handler{h, s} }

type handler struct {
	slog.Handler
	store *Store
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, Mask(h.store.Hide(r.Message)), r.PC)
	r.Attrs(func(a slog.Attr) bool { clean.AddAttrs(h.store.attr(a)); return true })
	return h.Handler.Handle(ctx, clean)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = h.store.attr(a)
	}
	return &handler{h.Handler.WithAttrs(clean), h.store}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.store}
}

func (s *Store) attr(a slog.Attr) slog.Attr {
	a.Value = a.Value.Resolve()
	switch a.Value.Kind() {
	case slog.KindGroup:
		group := make([]slog.Attr, len(a.Value.Group()))
		for i, inner := range a.Value.Group() {
			group[i] = s.attr(inner)
		}
		a.Value = slog.GroupValue(group...)
	case slog.KindString, slog.KindAny:
		text := fmt.Sprintf("%+v", a.Value.Any())
		if clean := Mask(s.Hide(text)); clean != text {
			a.Value = slog.StringValue(clean)
		}
	}
	return a
}
