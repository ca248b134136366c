package catalog

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/internal/clock"
)

func TestViewersWriteOnlyWithARight(t *testing.T) {
	r := &Rights{Databases: map[string]*Grants{"owned": {Owner: "vera"}, "others": {Owner: "bob"}, "granted": {}, "public": {}, "read": {}}}
	r.Databases["granted"].Grant([]string{"vera"}, AllRights)
	r.Databases["public"].Grant([]string{Public}, AllRights)
	r.Databases["read"].Grant([]string{"vera"}, []Right{Select})
	vera := Person{Name: "vera", Viewer: true}
	for database, writes := range map[string]bool{"owned": true, "granted": true, "public": true, "read": false, "others": false, "open": false, Default: false} {
		for _, right := range []Right{Modify, Create} {
			if err := r.May(vera, database, right); (err == nil) != writes {
				t.Errorf("%s in %s: %v", right, database, err)
			}
		}
		if err := r.May(vera, database, See, Select); err != nil {
			t.Errorf("reading %s: %v", database, err)
		}
	}
	if err := r.May(Person{Name: "otto"}, "open", AllRights...); err != nil {
		t.Errorf("another role in an open database: %v", err)
	}
}

// Creating or dropping a database that shares another's rights leaves those as they are.
func TestRightsOutliveDatabasesThatShareThem(t *testing.T) {
	ctx, vera := t.Context(), Person{Name: "vera", Viewer: true}
	c, err := Open(ctx, t.TempDir(), clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	grant := func(g *Grants) { g.Grant([]string{"vera"}, []Right{Create}) }
	for database, sharing := range map[string]string{"silver": "silver.old", Default: "main"} {
		if database != Default {
			err = c.Create(ctx, Entry{Database: database})
		}
		err = errors.Join(err, c.ChangeRights(ctx, Person{Admin: true}, database, grant), c.Create(ctx, Entry{Database: sharing}), c.Own(ctx, vera, sharing), c.DropDatabase(ctx, sharing))
		r, readErr := c.Rights(ctx)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		if r.May(vera, database, Select) == nil || r.May(vera, database, Create) != nil {
			t.Errorf("after %s was created and dropped, the rights are %v", sharing, r.Rows())
		}
	}
}

func TestDatabaseAt(t *testing.T) {
	for _, tt := range []struct{ lake, place, want string }{
		{"file:/a#1/b?", "file:/a#1/b?/gold/t", "gold"}, {"file:/lake", "file:/lake/open/t#/../../closed/t", "closed"},
		{"file:/data/lake", "/data/lake/Silver/orders", "silver"},
		{"file:/data/lake", "file:///data/lake/mine/../silver.db/orders/", "silver"},
		{"file:/data/lake", "file:/data/lake/%73ilver/orders", "silver"},
		{"file:/data/lake", "file:/data/lake/orders", Default},
		{"file:/data/lake", "/data/lake2/silver/orders", ""},
		{"s3://b/lake", "s3a://b/lake/silver/orders?region=x", "silver"},
		{"s3://b/lake", "s3://c/lake/silver/orders", ""},
	} {
		if got := (&Catalog{uri: tt.lake}).DatabaseAt(tt.place); got != tt.want {
			t.Errorf("%s in %s: %q, want %q", tt.place, tt.lake, got, tt.want)
		}
	}
}
