package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/config"
)

func TestArchives(t *testing.T) {
	const prod = "environments: {prod: {cluster: jm:8081, topics: {orders: {archive: 30d}}}}\n"
	for _, tt := range []struct{ name, env, file, jobs, note string }{
		{"none", "", "topics: {orders: , unread: }", "", "no archive is kept of topic:orders. Once"},
		{"none is needed", "", "topics: {orders: {retention: forever}}", "", ""},
		{"a compacted topic needs one", "", "topics: {orders: {retention: forever, config: {cleanup.policy: compact}}}", "",
			"topic:orders"},
		{"all", "", "archive: true\ntopics: {a: , b@eu: {archive: 2d}}\nexternal: [topic:orders, topic:unread]",
			`shop-archive-eu {"commit_interval":"1s","connection":"eu","retention":["b=48h0m0s"],"topic":["b"]} ` +
				`shop-archive {"commit_interval":"1s","connection":"default","topic":["a","orders"]} `, ""},
		{"an exception", "", "archive: 1d\ntopics: {orders: {archive: false}}", "", "topic:orders"},
		{"an environment", "prod", "topics: {orders: }\n" + prod,
			`shop-archive {"connection":"default","retention":["orders=720h0m0s"],"topic":["orders"]} `, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := load(t, tt.env, files{config.FileName: "project: shop\n" + tt.file})
			if err != nil {
				t.Fatal(err)
			}
			jobs := ""
			for _, j := range p.Jobs {
				if _, options, ok := strings.Cut(string(j.text), "kafka_archive: "); ok {
					jobs += j.Name + " " + strings.Split(options, "\n")[0] + " "
				}
			}
			if jobs != tt.jobs {
				t.Errorf("the jobs are\n%s, want\n%s", jobs, tt.jobs)
			}
			if got := fmt.Sprint(p.Unarchived); (p.Unarchived == nil) != (tt.note == "") || !strings.Contains(got, tt.note) {
				t.Errorf("the notes are %s, want %q", got, tt.note)
			}
		})
	}
	_, err := config.Parse(".", []byte("project: shop\narchive: yes"))
	if !strings.Contains(fmt.Sprint(err), "archive is true") {
		t.Errorf("archive: yes gives %v", err)
	}
}
