package web

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/project/browse"
)

func (s *server) topicOperations() []operation {
	fails := []api.Code{api.Timeout}
	return []operation{
		{name: "Topics", route: "GET /kafka/{connection}/topics", role: token.Viewer, viewer: everything, fails: fails, handler: withQuery(s.listTopics),
			summary: "List the topics of a named Kafka connection"},
		{name: "Topic", route: "GET /kafka/{connection}/topics/{topic}", role: token.Viewer, fails: fails, handler: plain(s.topic),
			viewer:  fields{"problem": masked}.showing("topic", "config", "partitions", "groups").view,
			summary: "Get the partitions and offsets of a topic, and the lag of its consumer groups"},
		{name: "Messages", route: "POST /kafka/{connection}/topics/{topic}/messages", role: token.Operator, verbatim: true,
			fails: fails, handler: withOptionalBody(s.messages),
			summary: "Read or search the committed messages of a topic: the newest, or those from an offset or a time"},
		{name: "WriteMessage", route: "POST /kafka/{connection}/topics/{topic}/write", role: token.Submitter,
			fails: fails, handler: withBody(s.writeMessage),
			summary: "Write one message to a topic"},
	}
}

// withKafka calls f with a client of the connection that a request names.
func (s *server) withKafka(r *http.Request, f func(context.Context, *kgo.Client) error) error {
	return s.reading(r, func(ctx context.Context) error {
		cl, err := s.cluster.ConnectKafka(ctx, s.cluster.ProjectService.KafkaSettings(ctx), r.PathValue("connection"))
		if err != nil {
			return err
		}
		defer cl.Close()
		return f(ctx, cl)
	})
}

func (s *server) listTopics(r *http.Request, p api.PageParams) (page api.Topics, err error) {
	err = s.withKafka(r, func(ctx context.Context, cl *kgo.Client) error {
		permit, err := s.cluster.Access.Permit(ctx)
		if err != nil {
			return err
		}
		all, err := browse.Topics(ctx, cl)
		all = slices.DeleteFunc(all, func(t api.TopicSummary) bool {
			return permit.May(ctx, "this lists", spec.Dataset{Kind: spec.Topic, Name: t.Topic}, catalog.See) != nil
		})
		page.Topics, page.Next = pageOf(all, func(t api.TopicSummary) string { return t.Topic }, p)
		return err
	})
	return page, err
}

func (s *server) openTopic(ctx context.Context, cl *kgo.Client, name string, need catalog.Right) (*browse.Topic, error) {
	if err := s.cluster.Access.MayUseTopic(ctx, name, need); err != nil {
		return nil, err
	}
	return browse.OpenTopic(ctx, cl, name)
}

func (s *server) topic(r *http.Request) (d api.Topic, err error) {
	err = s.withKafka(r, func(ctx context.Context, cl *kgo.Client) error {
		t, err := s.openTopic(ctx, cl, r.PathValue("topic"), catalog.See)
		if err != nil {
			return err
		}
		if d, err = t.Describe(ctx); err != nil {
			return err
		}
		if d.Groups, err = t.Groups(ctx, d.Partitions); err != nil {
			d.Problem = s.cluster.Secrets().Hide(err.Error())
		}
		return nil
	})
	return d, err
}

func (s *server) messages(r *http.Request, req api.MessagesRequest) (page api.Messages, err error) {
	if req.Offset != nil && req.Partition == nil {
		return page, api.Errorf(api.InvalidRequest, "an offset belongs to one partition: give the field partition too")
	}
	if err := cmp.Or(inRange("limit", req.Limit, maxPage), inRange("offset", *cmp.Or(req.Offset, new(int64)), math.MaxInt64)); err != nil {
		return page, err
	}
	if req.Offset != nil && req.Timestamp != nil {
		return page, api.Errorf(api.InvalidRequest, "offset and timestamp both say where to start: give one of them")
	}
	if err := inRange("timestamp", *cmp.Or(req.Timestamp, new(int64)), math.MaxInt64); err != nil {
		return page, err
	}
	req.Limit = cmp.Or(req.Limit, defaultPage)
	err = s.withKafka(r, func(ctx context.Context, cl *kgo.Client) error {
		t, err := s.openTopic(ctx, cl, r.PathValue("topic"), catalog.Select)
		if err == nil {
			page, err = t.Messages(ctx, req)
		}
		return err
	})
	note(r, "messages", strconv.Itoa(len(page.Messages)))
	return page, err
}

func (s *server) writeMessage(r *http.Request, m api.NewMessage) (at api.MessageRef, err error) {
	if m.Key == nil && m.Value == nil {
		return at, api.Errorf(api.InvalidRequest, "the message is empty: give a value, or for a tombstone a key")
	}
	err = s.withKafka(r, func(ctx context.Context, cl *kgo.Client) error {
		t, err := s.openTopic(ctx, cl, r.PathValue("topic"), catalog.Modify)
		if err == nil {
			at, err = t.Write(ctx, m)
		}
		return err
	})
	if err == nil {
		note(r, "partition", strconv.Itoa(int(at.Partition)))
		note(r, "offset", strconv.FormatInt(at.Offset, 10))
	}
	return at, err
}
