package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerOptions are the options of the JVM in Kafka's start script.
var brokerOptions = []string{
	"-Xms1g", "-Xmx1g", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true",
}

// kafkaContestants formats one broker, which is its own controller. Its topics have one partition each, which is
// Kafka's default. One topic syncs before each reply. The other leaves that to the kernel, as Kafka's makers advise.
// Producers don't linger, since each writer waits for its reply, and don't compress, since the payloads are random.
func kafkaContestants(ctx context.Context, jars, dir, address, controller string) ([]*contestant, error) {
	settings := dir + ".properties"
	err := os.WriteFile(settings, []byte(strings.Join([]string{
		"node.id=1",
		"process.roles=broker,controller",
		"controller.quorum.voters=1@" + controller,
		"controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://" + address + ",CONTROLLER://" + controller,
		"advertised.listeners=PLAINTEXT://" + address,
		"log.dirs=" + dir,
		"offsets.topic.replication.factor=1",
	}, "\n")), 0o600)
	if err != nil {
		return nil, err
	}
	java := []string{"-cp", filepath.Join(jars, "*"), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
	id := uuid.New()
	id[0] = 0 // so that the text does not begin with a hyphen
	format := slices.Concat(java, []string{"-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format",
		"--config", settings, "--cluster-id", base64.RawURLEncoding.EncodeToString(id[:])})
	if err := execute(ctx, "java", format...); err != nil {
		return nil, fmt.Errorf("format Kafka's directory: %w", err)
	}
	const keepCompilers = "-XX:-UseDynamicNumberOfCompilerThreads" // compilerTime can't read a thread that has ended
	s := &server{name: "Kafka", dir: dir, address: address,
		command: slices.Concat([]string{"java", keepCompilers}, java, brokerOptions, []string{"kafka.Kafka", settings})}
	s.prepare = func(ctx context.Context) error { return createTopics(ctx, address) }
	return []*contestant{
		{name: "Kafka, synced", server: s, connect: kafkaConnector(address, "synced"), isKafka: true, isEmpty: true},
		{name: "Kafka, no sync", server: s, connect: kafkaConnector(address, "plain"), isKafka: true,
			unsynced: filepath.Join(dir, "plain-0")},
	}, nil
}

func kafkaConnector(address, topic string) func() (store, error) {
	return func() (store, error) {
		producer, err := kafkaClient(address, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		return &kafkaStore{address: address, topic: topic, producer: producer}, err
	}
}

func kafkaClient(address string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
}

func createTopics(ctx context.Context, address string) error {
	admin, err := kafkaClient(address)
	if err != nil {
		return err
	}
	defer admin.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: "plain", NumPartitions: 1, ReplicationFactor: 1},
		{Topic: warmUpTopic, NumPartitions: 1, ReplicationFactor: 1},
		{Topic: "synced", NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "flush.messages", Value: new("1")}}},
	}
	reply, err := request.RequestWith(ctx, admin)
	if err != nil {
		return err
	}
	for _, topic := range reply.Topics {
		if topic.ErrorCode != kerr.TopicAlreadyExists.Code {
			err = errors.Join(err, kerr.ErrorForCode(topic.ErrorCode))
		}
	}
	return err
}

type kafkaStore struct {
	address, topic string
	producer       *kgo.Client
}

func (s *kafkaStore) close() { s.producer.Close() }

func (s *kafkaStore) fill(ctx context.Context, records []record) error {
	_, err := s.add(ctx, records, mark{})
	return err
}

func (s *kafkaStore) add(ctx context.Context, records []record, after mark) (mark, error) {
	batch := make([]*kgo.Record, len(records))
	for i, r := range records {
		id := uuid.New()
		batch[i] = &kgo.Record{Key: []byte(r.entity.id), Value: r.payload,
			Headers: []kgo.RecordHeader{{Key: "type", Value: []byte(r.name)}, {Key: "id", Value: id[:]}}}
	}
	if err := s.producer.ProduceSync(ctx, batch...).FirstErr(); err != nil {
		return after, err
	}
	end := uint64(batch[len(batch)-1].Offset + 1)
	if end < after.position+uint64(len(batch)) {
		return after, fmt.Errorf("an append after offset %d ends at %d", after.position, end)
	}
	return mark{count: after.count + len(batch), position: end}, nil
}

// end returns the offset of the next record.
func (s *kafkaStore) end(ctx context.Context) (int64, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = -1
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	reply, err := request.RequestWith(ctx, s.producer)
	if err != nil {
		return 0, err
	}
	if len(reply.Topics) != 1 || len(reply.Topics[0].Partitions) != 1 {
		return 0, errors.New("the broker does not know the topic")
	}
	found := reply.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

// consume visits a range of offsets. A broker can't filter, so the client passes over the events of other types.
func (s *kafkaStore) consume(ctx context.Context, from, before int64, name string, visit visitor) error {
	consumer, err := kafkaClient(s.address,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: {0: kgo.NewOffset().At(from)}}))
	if err != nil {
		return err
	}
	defer func() { go consumer.Close() }() // it may wait for a fetch that the broker holds
	for from < before {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			from = r.Offset + 1
			if from > before {
				break
			}
			if kind := r.Headers[0].Value; name == "" || string(kind) == name {
				if err := visit(string(kind), nil, r.Value); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (s *kafkaStore) probe(ctx context.Context, _ entity) error {
	return s.consume(ctx, 0, 1, "", func(_ string, _ []string, payload []byte) error {
		_, _, err := parsePayload(payload)
		return err
	})
}

func (s *kafkaStore) catchUp(ctx context.Context, name string, _ bool, visit visitor) error {
	end, err := s.end(ctx)
	if err != nil {
		return err
	}
	return s.consume(ctx, 0, end, name, visit)
}

func (s *kafkaStore) follow(ctx context.Context) (func(visitor) error, error) {
	end, err := s.end(ctx)
	return func(visit visitor) error { return s.consume(ctx, end, 1<<62, "", visit) }, err
}
