package api

import (
	"context"
	"time"
)

// Topics is a page of topics, in the order of their names.
type Topics struct {
	Topics []TopicSummary `json:"topics" nullable:"false"`
	Next   string         `json:"next,omitempty" doc:"The parameter after for the next page. The last page has none."`
}

// A TopicSummary names a topic.
type TopicSummary struct {
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
}

// A Topic describes a Kafka topic.
type Topic struct {
	Topic      string            `json:"topic"`
	Config     map[string]string `json:"config" doc:"The settings that are set for this topic."`
	Partitions []Partition       `json:"partitions"`
	Groups     []ConsumerGroup   `json:"groups,omitempty" doc:"The groups with committed offsets in this topic, highest lag first."`
	Problem    string            `json:"problem,omitempty" doc:"Why groups may be missing."`
}

// A Partition describes one partition of a topic.
type Partition struct {
	Partition int32      `json:"partition"`
	Leader    int32      `json:"leader"`
	Start     int64      `json:"start"`
	End       int64      `json:"end"`
	Committed int64      `json:"committed" doc:"Where the first open transaction begins, or else the end."`
	Newest    *time.Time `json:"newest,omitempty" doc:"The highest timestamp of a message."`
}

// A ConsumerGroup says how far a group has read a topic.
type ConsumerGroup struct {
	Group   string        `json:"group"`
	Lag     int64         `json:"lag" doc:"The sum over its offsets."`
	Offsets []GroupOffset `json:"offsets"`
}

// A GroupOffset is the committed offset of a group in one partition.
type GroupOffset struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
	Lag       int64 `json:"lag" doc:"The offsets from there to the partition's end that are still stored."`
}

// A MessagesRequest selects committed messages of a topic.
type MessagesRequest struct {
	Partition *int32 `json:"partition,omitempty" minimum:"0" doc:"The default is all partitions."`
	Offset    *int64 `json:"offset,omitempty" minimum:"0" doc:"Where to start, which requires a partition. The default is the newest messages."`
	Limit     int    `json:"limit,omitempty" minimum:"0" maximum:"1000" doc:"The default is 100."`

	Timestamp *int64 `json:"timestamp,omitempty" minimum:"0" doc:"Start at this time, in milliseconds since 1970."`
	Search    string `json:"search,omitempty" doc:"A text that the key, the value or a header has, in any case."`
	Paged     bool   `json:"paged,omitempty" doc:"The newest messages of several partitions have a rest only with this."`
	// It is a pointer so that requests stay comparable.
	Rest *[]OffsetRange `json:"rest,omitempty" doc:"That of the previous response. The other fields must not change."`
}

// An OffsetRange is a part of a partition.
type OffsetRange struct {
	Partition int32 `json:"partition" required:"true"`
	From      int64 `json:"from" required:"true"`
	To        int64 `json:"to" required:"true" doc:"The first offset after it."`
}

// Messages are messages of a topic, oldest first: by offset for one partition, and by time for several.
type Messages struct {
	Messages []Message `json:"messages" nullable:"false"`
	Next     *int64    `json:"next,omitempty" doc:"The offset to continue from, if the request named a partition."`

	Rest []OffsetRange `json:"rest,omitempty" doc:"What is left to read. A search may stop before it has found anything."`
}

// A Message is a Kafka record. Its bytes are unchanged, and null differs from empty.
type Message struct {
	Partition int32           `json:"partition"`
	Offset    int64           `json:"offset"`
	Timestamp int64           `json:"timestamp" doc:"In milliseconds since 1970."`
	Key       []byte          `json:"key"`
	Value     []byte          `json:"value"`
	Headers   []MessageHeader `json:"headers,omitempty"`
}

// A MessageHeader is a header of a message. Keys may repeat.
type MessageHeader struct {
	Key   string `json:"key" required:"true"`
	Value []byte `json:"value" required:"true"`
}

// A NewMessage is a message to write.
type NewMessage struct {
	Partition *int32          `json:"partition,omitempty" minimum:"0" doc:"By default, the key decides as in Kafka's client."`
	Key       []byte          `json:"key"`
	Value     []byte          `json:"value" doc:"null writes a tombstone, which needs a key."`
	Headers   []MessageHeader `json:"headers,omitempty"`
}

// A MessageRef says where a message was written.
type MessageRef struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// Topics lists the topics of a named Kafka connection. The embedded broker is the connection default.
func (c *Client) Topics(ctx context.Context, connection string, p PageParams) (Topics, error) {
	return call[Topics](ctx, c, to("GET", "/kafka/{}/topics", connection).withQuery(p))
}

// Topic describes a topic and the lag of its consumer groups.
func (c *Client) Topic(ctx context.Context, connection, topic string) (Topic, error) {
	return call[Topic](ctx, c, to("GET", "/kafka/{}/topics/{}", connection, topic))
}

// Messages reads committed messages of a topic.
func (c *Client) Messages(ctx context.Context, connection, topic string, r MessagesRequest) (Messages, error) {
	return call[Messages](ctx, c, to("POST", "/kafka/{}/topics/{}/messages", connection, topic).withBody(r))
}

// WriteMessage writes one message to a topic that exists.
func (c *Client) WriteMessage(ctx context.Context, connection, topic string, m NewMessage) (MessageRef, error) {
	return call[MessageRef](ctx, c, to("POST", "/kafka/{}/topics/{}/write", connection, topic).withBody(m))
}
