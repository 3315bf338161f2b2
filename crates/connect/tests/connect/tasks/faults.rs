use super::world::{World, numbers, until};
use ottla_connect::task::State;
use std::path::Path;

#[tokio::test]
async fn missing_file_shows_restarting_then_failed_and_a_restart_tries_at_once() {
    let world = World::start().await;
    let (task, news) = world.run("FileStreamSource file=DIR/in topic=lines errors.restart.max=2");
    news.fails_with("/in: No such file or directory").await;
    world.append("in", "found\n");
    task.restart();
    assert_eq!(world.topics.values("lines", 1).await, ["found"]);
    assert!(matches!(news.states.lock()[..], [State::Restarting, State::Failed(_), State::Restarting, State::Running]));
}

#[tokio::test]
async fn panic_ends_its_task_alone_and_a_failed_task_still_restarts() {
    let world = World::start().await;
    let ((_sound, sound), (_broken, broken)) =
        (world.run("Counter name=sound targets=other"), world.run("Counter panic.after=3"));
    world.topics.values("other", 10).await;
    broken.fails_with("panic: the counter is broken").await;
    assert_eq!(world.topics.values("numbers", 10).await, numbers(0..10));
    assert_eq!(*sound.states.lock(), [State::Running]);
}

#[tokio::test]
async fn hanging_writer_is_a_fault() {
    let world = World::start().await;
    world.topics.send("t", 0, "wait").await;
    let (_task, news) = world.run("Table directory=DIR topics=t task.progress.timeout.ms=50");
    news.fails_with("put has not returned within task.progress.timeout.ms=50").await;
    world.append("go", "");
    assert_eq!(world.lines("t-0", 1).await, ["0:wait"]);
}

#[tokio::test]
async fn children_that_sleep_exit_or_print_garbage_are_killed_and_restarted() {
    let (world, faults) = (World::with("", &["tests/connect/tasks"]).await, ["sleep", "exit", "garbage"]);
    let (_bystander, news) = world.run("Counter");
    let _tasks = faults
        .map(|it| world.run(&format!("Faulty name={it} fault={it} marker=DIR/{it} task.progress.timeout.ms=4000")));
    for fault in faults {
        assert_eq!(world.topics.values(fault, 1).await, ["clean environment"]);
        let process = Path::new("/proc").join(&world.lines(fault, 0).await[0]);
        until("the end of the first process", async || !process.exists()).await;
    }
    assert_eq!(world.topics.values("numbers", 10).await, numbers(0..10));
    assert_eq!(*news.states.lock(), [State::Running]);
}

#[tokio::test]
async fn trace_of_a_child_shows_what_it_has_printed() {
    let world = World::with("", &["tests/connect/tasks"]).await;
    for (fault, trace) in [("exit", "the last words"), ("garbage", "has printed \"hello\", which is no result")] {
        let (_task, news) = world.run(&format!("Faulty fault={fault} marker=DIR/{fault} errors.restart.max=0"));
        news.fails_with(trace).await;
    }
}

#[tokio::test]
async fn python_examples_move_each_line_once_across_restarts() {
    let world = World::with("", &["examples"]).await;
    world.topics.create("lines", 1).await;
    std::fs::create_dir(world.directory.path().join("in")).unwrap();
    let sink = "SqliteSink database=DIR/db topics=lines exactly.once.support=required";
    let stored = |line: &str| {
        String::from_utf8_lossy(&std::fs::read(world.directory.path().join("db")).unwrap_or_default())
            .matches(line)
            .count()
    };
    for (file, line) in [("in/a", "first"), ("in/b", "second")] {
        world.append(file, &format!("{line}\n"));
        // Under a new name, the sink has only the offsets in its database.
        let (source, sink) =
            (world.run("DirectorySource directory=DIR/in topic=lines"), world.run(&format!("{sink} name={line}")));
        until(line, async || stored(line) > 0).await;
        tokio::join!(source.0.stop(), sink.0.stop());
    }
    assert_eq!((stored("first"), stored("second")), (1, 1));
}
