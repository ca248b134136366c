package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/datasets"
)

// This file maps the datasets and secrets that a job names to objects of the catalog, and checks one user's rights on
// them. Where a name could stand for several objects, such as a topic pattern, the user needs the right on all of them.

// A Permit checks the rights of one user. It holds a snapshot of the grants from the time when it was made, and is safe
// for concurrent use.
type Permit struct {
	lake    datasets.Lake
	who     catalog.Person
	catalog *catalog.Catalog // nil for an admin
	rights  *catalog.Rights  // empty for an admin
	files   FileRules

	kafkaKinds []string // as in LakeAccess

	// skipLinkScan is set for a job that was admitted earlier. Its folders are not searched for symbolic links again.
	skipLinkScan bool
}

// Permit reads the current grants and returns the user's Permit.
func (a LakeAccess) Permit(ctx context.Context) (*Permit, error) {
	return new(grantCache).permit(ctx, a)
}

// decide checks a right on an object of the catalog. It also reports a read to the catalog's observer in ctx.
func (p *Permit) decide(ctx context.Context, on catalog.Object, need catalog.Right) error {
	if need == catalog.Select || need == catalog.Usage {
		return p.rights.Read(ctx, p.who, on)
	}
	return p.rights.Decide(p.who, on, need)
}

// May returns an error unless the user has a right on a dataset. The error begins with action, such as "the flow
// writes".
func (p *Permit) May(ctx context.Context, action string, d spec.Dataset, need catalog.Right) (err error) {
	name := secret.WithoutLogin(d.Name)
	switch d.Kind {
	case spec.LakeTable:
		if p.ownsStream(d.Name) {
			break
		}
		table := p.lake.Folders(d.Name)
		// A table outside the lake has no grants of its own, and is checked as files.
		if len(table) == 0 {
			err = p.checkFiles(d.Name, need)
			break
		}
		name, err = strings.Join(table, "."), p.checkTable(ctx, table, need)
		if err == nil && p.rights.AnyClosed() {
			err = p.checkTableTarget(ctx, d.Name, need)
		}
	case spec.Topic:
		err = p.checkTopics(ctx, d.Name, need)
	case spec.TopicPattern: // a pattern may later match any topic
		err = p.decide(ctx, catalog.OnTopic("*"), need)
	case spec.Files:
		err = p.checkFiles(d.Name, need)
	default: // other systems have logins of their own
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", action, name, err)
	}
	return nil
}

// ownsStream reports whether a location is in the temporary folder of one of the user's own streams. Both the location
// as written and its canonical path must be.
func (p *Permit) ownsStream(location string) bool {
	if !catalog.InStreamFolder(p.who, strings.Join(p.lake.Folders(location), "/")) || strings.Contains(location, "{") {
		return false
	}
	root, err := patternRoot(location)
	return err == nil && catalog.InStreamFolder(p.who, strings.TrimPrefix(root, canonicalPath(string(p.lake))))
}

// checkTable checks a right on a table of the lake, which is given by its folders.
func (p *Permit) checkTable(ctx context.Context, table []string, need catalog.Right) error {
	database, name := catalog.Default, table[len(table)-1]
	if len(table) > 1 {
		database = strings.Join(table[:len(table)-1], ".")
	}
	// A template in place of the database could expand to a restricted one.
	if strings.Contains(catalog.Top(database), "{") && len(p.rights.Databases) > 0 {
		return api.Errorf(api.Forbidden, "some databases need a grant, so say which one it is, as in bronze.{table}")
	}
	err := p.decide(ctx, catalog.OnTable(database, name), need)
	if err != nil || need != catalog.Modify || !p.rights.Binds(database) {
		return err
	}
	// Writing a table that does not exist creates it, which needs the create right. The same holds if the database is
	// spelled in another case, because the job then creates a second folder with that spelling.
	e, err := p.catalog.Table(ctx, database, name)
	if errors.Is(err, catalog.ErrNotFound) || err == nil && e.Database != database {
		return p.rights.May(p.who, database, catalog.Create)
	}
	return nil
}

var plainTopic = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

func (p *Permit) checkTopics(ctx context.Context, list string, need catalog.Right) (err error) {
	for topic := range strings.SplitSeq(list, ",") {
		topic = strings.TrimSpace(topic)
		// The real name is unknown, for example because only task managers have its secret. So the user needs the right
		// on all topics.
		if !plainTopic.MatchString(topic) {
			topic = "*"
		}
		err = cmp.Or(err, p.decide(ctx, catalog.OnTopic(topic), need))
	}
	return err
}

// MayRefer returns an error unless the user may use every secret and variable that the values refer to.
func (p *Permit) MayRefer(ctx context.Context, values ...map[string]string) (err error) {
	for _, ref := range p.files.referencesIn(values) {
		err = cmp.Or(err, p.decide(ctx, catalog.OnSecret(ref), catalog.Usage))
	}
	return err
}

func (r FileRules) referencesIn(values []map[string]string) (refs []string) {
	for _, some := range values {
		for _, text := range some {
			refs = append(append(refs, secret.References(text)...), r.secretsByPath(text)...)
		}
	}
	slices.Sort(refs)
	return slices.Compact(refs)
}

// MayConnect is MayRefer for the stored options of a connector. Naming a connection needs no grant on its secrets.
// Overriding its Kafka properties does, because those can send the login to another server.
func (p *Permit) MayConnect(ctx context.Context, kind string, options, settings map[string]string) error {
	prefix := "connections.kafka."
	name := options[spec.ConnectionOption]
	// If the connection's name is itself a reference, it could be any Kafka connection, so all of them are checked.
	if !secret.Refers(name) {
		prefix += cmp.Or(name, "default") + "."
	}
	usesKafka := kind == kafka.Kind || slices.Contains(p.kafkaKinds, kind)
	for _, option := range slices.Sorted(maps.Keys(options)) {
		if usesKafka && strings.Contains(option, ".") && option != "group.id" { // only properties have dots
			if err := p.MayRefer(ctx, control.SettingsUnder(settings, prefix)); err != nil {
				return fmt.Errorf("%s overrides a connection that has secrets: %w", option, err)
			}
		}
	}
	return p.MayRefer(ctx, options)
}
