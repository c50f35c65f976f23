//! Maps key presses and pasted text to the screen's actions.

use bitcraps_api::OperationRequest;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::{KEYS, Mode, Notice, Request, Screen, Task, pick_at};

const CHIPS: [u64; 8] = [1, 5, 10, 25, 100, 500, 1000, 5000];
const MAX_TEXT_BYTES: usize = 512;

impl Screen {
    pub(in crate::cli::screen) fn press(&mut self, key: KeyEvent) -> Option<Request> {
        // Windows reports AltGr, which many layouts need for `@` or `ą`, as Ctrl and Alt.
        let key = match cfg!(windows)
            && key.modifiers.contains(KeyModifiers::CONTROL | KeyModifiers::ALT)
        {
            true => KeyEvent::from(key.code),
            false => key,
        };
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c' | 'd') => Some(Request::Quit),
                KeyCode::Char('l') => Some(Request::Redraw),
                KeyCode::Char('z') => Some(Request::Suspend),
                KeyCode::Char('u' | 'w') => {
                    self.edit(String::clear);
                    None
                }
                _ => None,
            };
        }
        match self.mode.clone() {
            Mode::Table => self.press_at_table(key.code),
            Mode::Tables { chosen } => self.press_in_list(key.code, chosen),
            Mode::Pick { task, text, chosen } => self.press_in_pick(key.code, task, &text, chosen),
            Mode::Chat { text } | Mode::Name { text } => self.press_in_text(key.code, &text),
            Mode::Night(page) => self.press_in_page(key.code, page),
            Mode::Help { page } => {
                self.mode = match key.code {
                    KeyCode::Char(' ') | KeyCode::Down | KeyCode::Right | KeyCode::PageDown => {
                        Mode::Help { page: page + 1 }
                    }
                    KeyCode::Up | KeyCode::Left | KeyCode::PageUp => {
                        Mode::Help { page: page.saturating_sub(1) }
                    }
                    _ => self.home(),
                };
                None
            }
        }
    }

    pub(in crate::cli::screen) fn paste(&mut self, pasted: &str) {
        let line = pasted.lines().map(str::trim).collect::<Vec<_>>().join(" ");
        self.edit(|text| text.push_str(&bitcraps_api::user_text::line(&line)));
    }

    /// Edits the input text, if the mode has one.
    fn edit(&mut self, change: impl FnOnce(&mut String)) {
        if let Mode::Pick { text, .. } | Mode::Chat { text } | Mode::Name { text } = &mut self.mode
        {
            change(text);
            while text.len() > MAX_TEXT_BYTES {
                text.pop();
            }
        }
        if let Mode::Pick { chosen, .. } = &mut self.mode {
            *chosen = 0;
        }
    }

    fn press_at_table(&mut self, code: KeyCode) -> Option<Request> {
        let KeyCode::Char(letter) = code else {
            return match code {
                KeyCode::Backspace => self.undo(),
                KeyCode::Enter => self.press_enter(),
                KeyCode::Esc => {
                    self.notice = Notice::default();
                    None
                }
                _ => None,
            };
        };
        let pick = |task, text: &str| Mode::Pick { task, text: text.into(), chosen: 0 };
        match letter {
            ' ' => return self.take_next_step(),
            'o' => return self.odds(false),
            'O' => return self.odds(true),
            'u' => return self.undo(),
            's' | 'r' | 'B' | 'H' => return self.press_night_key(letter),
            '+' | '=' => {
                self.chip = CHIPS.into_iter().find(|it| *it > self.chip).unwrap_or(self.chip)
            }
            '-' | '_' => {
                self.chip = CHIPS.into_iter().rfind(|it| *it < self.chip).unwrap_or(self.chip);
            }
            'b' | '/' => self.mode = pick(Task::Bet, ""),
            'h' => self.mode = pick(Task::Bet, "hard "),
            'x' => self.mode = pick(Task::Down, ""),
            'w' => self.mode = pick(Task::Toggle, ""),
            't' => self.mode = Mode::Chat { text: String::new() },
            'n' => self.mode = Mode::Name { text: String::new() },
            '?' => self.mode = Mode::Help { page: 0 },
            'm' => return Some(Request::Visit(None)),
            'q' => return Some(Request::Quit),
            'g' => {
                let (table, round) = self.round()?;
                return self.act("passing the dice", OperationRequest::PassDice { table, round });
            }
            'S' => {
                let (table, _) = self.round()?;
                self.night.autoplay.on_stand();
                return self.act("leaving the table", OperationRequest::Stand { table });
            }
            letter => match bet_of(letter) {
                Some(bet) => return self.bet(bet, None),
                None => self.show_error(&format!("unknown key {letter}; press ? for help")),
            },
        }
        None
    }

    fn press_in_list(&mut self, code: KeyCode, chosen: usize) -> Option<Request> {
        let last = self.tables.len().saturating_sub(1);
        let chosen = match code {
            KeyCode::Up | KeyCode::Char('k') => chosen.saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => (chosen + 1).min(last),
            KeyCode::Enter | KeyCode::Char(' ') => {
                return self.tables.get(chosen).map(|table| Request::Visit(Some(table.id)));
            }
            KeyCode::Char('q') | KeyCode::Esc => return Some(Request::Quit),
            KeyCode::Char('?') => {
                self.mode = Mode::Help { page: 0 };
                return None;
            }
            _ => chosen,
        };
        self.mode = Mode::Tables { chosen };
        None
    }

    fn press_in_text(&mut self, code: KeyCode, text: &str) -> Option<Request> {
        match code {
            KeyCode::Esc => self.mode = self.home(),
            KeyCode::Enter => {
                let is_name = matches!(self.mode, Mode::Name { .. });
                self.mode = self.home();
                if text.trim().is_empty() {
                    return None;
                }
                if is_name {
                    return self
                        .act("your name", OperationRequest::SetName { name: text.trim().into() });
                }
                return Some(self.say(text.trim()));
            }
            KeyCode::Backspace => self.edit(pop),
            KeyCode::Char(letter) => self.edit(|text| text.push(letter)),
            _ => {}
        }
        None
    }

    fn press_in_pick(
        &mut self,
        code: KeyCode,
        task: Task,
        text: &str,
        chosen: usize,
    ) -> Option<Request> {
        match code {
            KeyCode::Esc => self.mode = self.home(),
            KeyCode::Up => self.mode = pick_at(task, text, chosen.saturating_sub(1)),
            KeyCode::Down => {
                let last = self.items(task, text).len().saturating_sub(1);
                self.mode = pick_at(task, text, (chosen + 1).min(last));
            }
            KeyCode::Backspace => self.edit(pop),
            KeyCode::Char(letter) => self.edit(|text| text.push(letter)),
            KeyCode::Enter => {
                let Some(item) = self.items(task, text).into_iter().nth(chosen) else {
                    self.show_error("no matching bet");
                    return None;
                };
                self.mode = self.home();
                let exact = self.game.as_ref().and_then(|game| task.exact(&game.seat, text));
                if exact.is_some_and(|bets| bets.len() > 1) {
                    let items = self.items(task, text);
                    let stakes: Vec<_> = items.iter().map(|it| (&*it.bet, it.amount)).collect();
                    return self.bet_all(&stakes);
                }
                return self.take(task, item);
            }
            _ => {}
        }
        None
    }
}

fn pop(text: &mut String) {
    text.pop();
}

fn bet_of(key: char) -> Option<&'static str> {
    KEYS.iter().find(|(letter, _)| *letter == key).map(|(_, bet)| *bet)
}
