// Checks the client cache of rueidis, with its default options, and rueidislock. Usage: rueidis ADDRESS ADDRESS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/rueidis"
)

func connect(address string) rueidis.Client {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}})
	if err != nil {
		log.Fatalf("connect to %s: %v", address, err)
	}
	return client
}

// awaitCached returns when the client answers from its cache, and with the wanted value.
func awaitCached(ctx context.Context, client rueidis.Client, key, want string) error {
	for {
		result := client.DoCache(ctx, client.B().Get().Key(key).Cache(), time.Hour)
		got, err := result.ToString()
		if err != nil && !rueidis.IsRedisNil(err) {
			return fmt.Errorf("GET %s: %w", key, err)
		}
		if got == want && result.IsCacheHit() {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the cache has %q for %s, not %q", got, key, want)
		case <-time.After(time.Millisecond):
		}
	}
}

func run(ctx context.Context, reader, writer rueidis.Client) error {
	keys := []string{"near", "far"}
	for _, value := range []string{"1", "2", "3"} {
		for _, key := range keys {
			if err := writer.Do(ctx, writer.B().Set().Key(key).Value(value).Build()).Error(); err != nil {
				return fmt.Errorf("SET %s: %w", key, err)
			}
			if err := awaitCached(ctx, reader, key, value); err != nil {
				return err
			}
		}
	}
	if err := writer.Do(ctx, writer.B().Flushall().Build()).Error(); err != nil {
		return fmt.Errorf("FLUSHALL: %w", err)
	}
	for _, key := range keys {
		if err := awaitCached(ctx, reader, key, ""); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	err := run(ctx, connect(os.Args[1]), connect(os.Args[2]))
	if err == nil {
		err = checkLock(ctx, os.Args[1], os.Args[2])
	}
	cancel()
	if err != nil {
		log.Fatal(err)
	}
}
