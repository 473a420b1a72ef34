// An asynq application. Usage: asynq produce|work. ../../programs.py describes its environment.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
)

const taskType = "note"

var queues = map[string]int{"urgent": 2, "default": 1}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connection(variable string) asynq.RedisClientOpt {
	parsed, err := asynq.ParseRedisURI(os.Getenv(variable))
	must(err)
	options := parsed.(asynq.RedisClientOpt)
	options.ReadTimeout = 20 * time.Second
	return options
}

func journal(verb string, number int) {
	file, err := os.OpenFile(os.Getenv("JOURNAL"), os.O_APPEND|os.O_WRONLY, 0)
	must(err)
	_, err = fmt.Fprintf(file, "%s %d\n", verb, number)
	must(err)
	must(file.Close())
}

func handle(ctx context.Context, task *asynq.Task) error {
	number, err := strconv.Atoi(string(task.Payload()))
	must(err)
	if retries, _ := asynq.GetRetryCount(ctx); number%10 == 1 && retries == 0 {
		return errors.New("the first attempt fails")
	}
	journal("ran", number)
	return nil
}

func work() {
	server := asynq.NewServer(connection("WORKER_URL"), asynq.Config{
		Concurrency:              4,
		Queues:                   queues,
		DelayedTaskCheckInterval: 200 * time.Millisecond,
		RetryDelayFunc:           func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	must(server.Run(asynq.HandlerFunc(handle)))
}

func options(number int) []asynq.Option {
	switch number % 10 {
	case 0:
		return []asynq.Option{asynq.ProcessIn(500 * time.Millisecond)}
	case 2, 3, 4:
		return []asynq.Option{asynq.Queue("urgent")}
	case 5:
		return []asynq.Option{asynq.Unique(time.Hour)}
	}
	return nil
}

func produce() {
	client := asynq.NewClient(connection("PRODUCER_URL"))
	sent := 0
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); sent++ {
		number, err := strconv.Atoi(lines.Text())
		must(err)
		_, err = client.Enqueue(asynq.NewTask(taskType, []byte(lines.Text())), options(number)...)
		must(err)
		journal("sent", number)
	}
	awaitProcessed(sent)
}

// awaitProcessed waits until asynq's own counters show empty queues and `sent` successful tasks.
func awaitProcessed(sent int) {
	inspector := asynq.NewInspector(connection("PRODUCER_URL"))
	var left, succeeded int
	for try := 0; try < 400; try++ {
		left, succeeded = 0, 0
		for queue := range queues {
			info, err := inspector.GetQueueInfo(queue)
			must(err)
			left += info.Size
			succeeded += info.ProcessedTotal - info.FailedTotal
		}
		if left == 0 && succeeded == sent {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	log.Fatalf("%d tasks were sent, %d succeeded, and %d are left", sent, succeeded, left)
}

func main() {
	switch {
	case len(os.Args) == 2 && os.Args[1] == "produce":
		produce()
	case len(os.Args) == 2 && os.Args[1] == "work":
		work()
	default:
		log.Fatal("usage: asynq produce|work")
	}
}
