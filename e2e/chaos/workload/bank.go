package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"strconv"

	"github.com/redis/go-redis/v9"

	"eraftkdb/e2e/chaos/history"
)

const largestAmount = 1_000_000 // Two open transfers rarely look alike.

const declaredTransfer = "return {redis.call('decrby', KEYS[1], ARGV[1]), redis.call('incrby', KEYS[2], ARGV[1])}"

// This script has already written when it meets its second key.
const undeclaredTransfer = "return {redis.call('decrby', KEYS[1], ARGV[1]), redis.call('incrby', ARGV[2], ARGV[1])}"

// accountKeys returns keys without hash tags. The groups own them in turn.
func accountKeys(bank string, groups int, groupOf func(slot int) int) []string {
	keys := make([]string, history.AccountsPerBank)
	for i := range keys {
		keys[i] = TagIn(fmt.Sprintf("%s:%d", bank, i), groups-i%groups, groupOf) // A key without a tag is hashed like a tag.
	}
	return keys
}

func drawPayment(random *rand.Rand) history.Payment {
	accounts := random.Perm(history.AccountsPerBank)
	return history.Payment{From: accounts[0], To: accounts[1], Amount: 1 + random.Int63n(largestAmount)}
}

// sendToBank returns redis.TxFailedErr if WATCH saw a change.
func (c *client) sendToBank(keys []string, op history.Operation) (string, error) {
	ctx := context.Background()
	if op.Verb == history.Audit {
		return transact(ctx, c.redis, func(queue redis.Pipeliner) {
			for _, key := range keys {
				queue.Do(ctx, "GET", key)
			}
		})
	}
	p, err := history.ParsePayment(op.Argument)
	if err != nil {
		return "", err
	}
	from, to := keys[p.From], keys[p.To]
	switch op.Verb {
	case history.Balance:
		return balancesOf(c.redis.Do(ctx, "GET", to))
	case history.Deposit:
		return balancesOf(c.redis.Do(ctx, "INCRBY", to, p.Amount))
	case history.TransferByMulti:
		return transact(ctx, c.redis, func(queue redis.Pipeliner) {
			queue.Do(ctx, "DECRBY", from, p.Amount)
			queue.Do(ctx, "INCRBY", to, p.Amount)
		})
	case history.TransferByWatch:
		return c.transferByWatch(ctx, from, to, p.Amount)
	case history.TransferByScript:
		return scriptBalances(c.redis.Eval(ctx, declaredTransfer, []string{from, to}, p.Amount))
	case history.TransferToUndeclared:
		return scriptBalances(c.redis.Eval(ctx, undeclaredTransfer, []string{from}, p.Amount, to))
	}
	return "", fmt.Errorf("unknown verb %s", op.Verb)
}

// transferByWatch computes the new balances in the client, so only WATCH keeps it from overwriting another client's change.
func (c *client) transferByWatch(ctx context.Context, from, to string, amount int64) (result string, err error) {
	err = c.redis.Watch(ctx, func(tx *redis.Tx) error {
		source, err := balanceOf(tx.Get(ctx, from).Result())
		if err != nil {
			return err
		}
		target, err := balanceOf(tx.Get(ctx, to).Result())
		if err != nil {
			return err
		}
		result = history.Balances(source-amount, target+amount)
		_, err = tx.TxPipelined(ctx, func(queue redis.Pipeliner) error {
			queue.Set(ctx, from, source-amount, 0)
			queue.Set(ctx, to, target+amount, 0)
			return nil
		})
		return err
	}, from, to)
	return result, err
}

// transact sends commands between MULTI and EXEC. Each of them must answer a balance.
func transact(ctx context.Context, client *redis.Client, fill func(redis.Pipeliner)) (string, error) {
	queue := client.TxPipeline()
	fill(queue)
	sent, err := queue.Exec(ctx)
	if err != nil && !errors.Is(err, redis.Nil) {
		return "", err
	}
	var commands []*redis.Cmd
	for _, command := range sent {
		commands = append(commands, command.(*redis.Cmd))
	}
	return balancesOf(commands...)
}

func balancesOf(commands ...*redis.Cmd) (string, error) {
	var balances []int64
	for _, command := range commands {
		balance, err := balanceOf(command.Result())
		if err != nil {
			return "", err
		}
		balances = append(balances, balance)
	}
	return history.Balances(balances...), nil
}

func scriptBalances(command *redis.Cmd) (string, error) {
	balances, err := command.Int64Slice()
	return history.Balances(balances...), err
}

// balanceOf reads a number, or the text of one. A missing key has 0.
func balanceOf(reply interface{}, err error) (int64, error) {
	if errors.Is(err, redis.Nil) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return strconv.ParseInt(fmt.Sprint(reply), 10, 64)
}
