//! Notices panics in the tasks of a run. tokio catches them, and a node that has had one is simply started again.

use std::cell::RefCell;
use std::sync::Once;

thread_local! {
    /// All tasks of a run are on one thread.
    static FIRST: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// The first panic on this thread since the last call. Panics before the first call are not noticed.
pub(super) fn take() -> Option<String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            FIRST.with_borrow_mut(|first| *first = first.take().or_else(|| Some(panic.to_string())));
            print(panic);
        }));
    });
    FIRST.take()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_in_a_task_is_noticed_once() {
        assert_eq!(take(), None);
        assert!(tokio::spawn(async { panic!("planted") }).await.is_err());
        assert!(take().is_some_and(|said| said.contains("planted")));
        assert_eq!(take(), None);
    }
}
