package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// newLocker follows the library's README, and counts the keys that are invalidated. Its locks outlast
// the test, so only an invalidation can end a wait.
func newLocker(address string, invalidated *atomic.Int64) (rueidislock.Locker, error) {
	return rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption:   rueidis.ClientOption{InitAddress: []string{address}},
		KeyMajority:    1,
		NoLoopTracking: true,
		KeyValidity:    time.Hour,
		ExtendInterval: 100 * time.Millisecond,
		TryNextAfter:   20 * time.Second,
		ClientBuilder: func(option rueidis.ClientOption) (rueidis.Client, error) {
			forward := option.OnInvalidations
			option.OnInvalidations = func(keys []rueidis.RedisMessage) {
				invalidated.Add(int64(len(keys)))
				forward(keys)
			}
			return rueidis.NewClient(option)
		},
	})
}

// checkLock holds a lock at one proxy while a rival waits at the other.
func checkLock(ctx context.Context, here, there string) error {
	var ofHolder, ofRival atomic.Int64
	holder, err := newLocker(here, &ofHolder)
	if err != nil {
		return err
	}
	defer holder.Close()
	rival, err := newLocker(there, &ofRival)
	if err != nil {
		return err
	}
	defer rival.Close()

	held, release, err := holder.WithContext(ctx, "job")
	if err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	defer release()
	taken := make(chan error, 1)
	go func() {
		_, _, err := rival.WithContext(ctx, "job")
		taken <- err
	}()
	// Each renewal wakes the rival. If it woke the holder too, the holder would renew without a pause.
	for ofRival.Load() < 5 {
		select {
		case err := <-taken:
			return fmt.Errorf("the rival stopped waiting for a lock that is held: %v", err)
		case <-held.Done():
			return errors.New("the holder lost its lock")
		case <-time.After(10 * time.Millisecond):
		}
	}
	if count := ofHolder.Load(); count != 0 {
		return fmt.Errorf("the holder got %d invalidations for its own renewals", count)
	}
	release()
	if err := <-taken; err != nil {
		return fmt.Errorf("the rival did not get the free lock: %w", err)
	}
	return nil
}
