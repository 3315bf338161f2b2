//! A panic ends the process, because a broker with a broken invariant must not go on. Only [`contain`] makes an exception.

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::task::Poll;

thread_local! {
    /// Whether the thread runs inside of [`catch`].
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
    /// File and line of the last contained panic.
    static LOCATION: Cell<Option<String>> = const { Cell::new(None) };
}

/// A panic that was contained, with its message.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("panic: {0}")]
pub struct Panic(String);

/// Makes each panic abort the process before it unwinds, unless it is contained.
///
/// A contained panic is not printed, because its message may hold secrets. The caller of [`contain`] reports it.
pub fn abort_on_panic() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if IS_CONTAINED.get() {
            return LOCATION.set(info.location().map(ToString::to_string));
        }
        print(info);
        std::process::abort();
    }));
}

/// Runs `work`.
///
/// # Errors
/// It has panicked. The caller must drop all state that `work` may have left half changed.
pub fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    let outer = IS_CONTAINED.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CONTAINED.set(outer);
    result.map_err(|cause| {
        let text = cause.downcast_ref::<String>().map(String::as_str).or_else(|| cause.downcast_ref().copied());
        let location = LOCATION.take().map(|location| format!(" (at {location})")).unwrap_or_default();
        Panic(format!("{}{location}", text.unwrap_or("no message")))
    })
}

/// Like [`catch`], for a future. A panic while the future is dropped is contained, too.
///
/// # Errors
/// It has panicked.
pub fn contain<F: Future>(future: F) -> impl Future<Output = Result<F::Output, Panic>> {
    let mut contained = Contained(Some(Box::pin(future)));
    poll_fn(move |cx| {
        let future = contained.0.as_mut().expect("only the drop takes the future");
        catch(|| future.as_mut().poll(cx).map(Ok)).unwrap_or_else(|panic| Poll::Ready(Err(panic)))
    })
}

struct Contained<F>(Option<Pin<Box<F>>>);

impl<F> Drop for Contained<F> {
    fn drop(&mut self) {
        if catch(|| self.0 = None).is_err() {
            tracing::warn!("a task has panicked while it was being stopped");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;

    /// The test runs itself as a child, because the hook holds for the whole process.
    #[tokio::test]
    async fn only_a_contained_panic_spares_the_process() {
        if std::env::var_os("PANICKING_CHILD").is_some() {
            abort_on_panic();
            println!("{:?}", contain(async { panic!("inside") }).await);
            panic!("outside");
        }
        let directory = tempfile::tempdir().unwrap();
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["only_a_contained_panic", "--nocapture"]).env("PANICKING_CHILD", "1").current_dir(&directory);
        let output = child.output().unwrap();
        assert_eq!(output.status.signal(), Some(6));
        assert!(String::from_utf8_lossy(&output.stdout).contains("inside (at crates/base/host/src/panics.rs"));
        assert!(!String::from_utf8_lossy(&output.stderr).contains("inside"));
    }
}
