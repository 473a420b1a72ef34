<?php
// Laravel's Redis queue and its worker, from Debian's packages. Usage: php queue.php produce|work
// ../programs.py describes the environment.

require_once 'Illuminate/Bus/autoload.php';
require_once 'Illuminate/Events/autoload.php';
require_once 'Illuminate/Queue/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Events\Dispatcher;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Redis\RedisManager;

class FirstAttempt extends Exception
{
}

class NoteJob
{
    public function fire($job, $number)
    {
        if ($number % 10 == 1 && $job->attempts() == 1) {
            throw new FirstAttempt();
        }
        journal('ran', $number);
        $job->delete();
    }
}

class PrintErrors implements ExceptionHandler
{
    public function report(Throwable $e)
    {
        if ($this->shouldReport($e)) {
            echo "unexpected: $e\n";
        }
    }

    public function shouldReport(Throwable $e)
    {
        return !$e instanceof FirstAttempt;
    }

    public function render($request, Throwable $e)
    {
        throw $e;
    }

    public function renderForConsole($output, Throwable $e)
    {
        throw $e;
    }
}

function journal(string $verb, int $number): void
{
    file_put_contents(getenv('JOURNAL'), "$verb $number\n", FILE_APPEND);
}

function connect(string $url): Manager
{
    $manager = new Manager();
    $container = $manager->getContainer();
    $container->instance('redis', new RedisManager($container, 'phpredis', ['default' => ['url' => $url]]));
    $manager->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => 'default', 'retry_after' => 90, 'block_for' => 1]);
    return $manager;
}

function produce(): int
{
    $queue = connect(getenv('PRODUCER_URL'))->getConnection();
    while (fscanf(STDIN, '%d', $number) === 1) {
        if ($number % 10 == 0) {
            $queue->later(1, NoteJob::class, $number);
        } else {
            $queue->push(NoteJob::class, $number);
        }
        journal('sent', $number);
    }
    for ($try = 0; $try < 1000; $try++) {
        if ($queue->size() === 0) {  // counts waiting, delayed and reserved jobs
            return 0;
        }
        usleep(50000);
    }
    echo 'jobs are left: ', var_export($queue->size(), true), "\n";
    return 1;
}

function work(): int
{
    $worker = new Worker(connect(getenv('WORKER_URL'))->getQueueManager(), new Dispatcher(), new PrintErrors(), fn () => false);
    return $worker->daemon('default', 'default', new WorkerOptions(sleep: 0, maxTries: 2));
}

exit(match ($argv[1]) {
    'produce' => produce(),
    'work' => work(),
});
