// Package jobsettings gives the calls of a job's operators the settings that its connectors get: the connections of the
// cluster and of the job, with the values of their secrets.
//
// Concurrency: the settings are only read. Durability: none.
package jobsettings

import "context"

type key struct{}

// NewContext returns a context that carries settings.
func NewContext(ctx context.Context, settings map[string]string) context.Context {
	return context.WithValue(ctx, key{}, settings)
}

// FromContext returns the settings of a context, or nil.
func FromContext(ctx context.Context) map[string]string {
	settings, _ := ctx.Value(key{}).(map[string]string)
	return settings
}
