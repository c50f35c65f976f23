//! Chooses a new night's bank and house rules, and finds terms under which friends cannot play.

use bitcraps_host::api::GroupTerms;
use bitcraps_protocol::craps::{Limits, Rules};
use bitcraps_protocol::night::fair_rules;

use super::HouseRules;
use super::long_shots::{LONGEST_ODDS, SIDE_BET_DIVISOR, limit_winnings, long_shots};
use crate::cli::args::Host;
use crate::cli::exit::Usage;
use crate::cli::output::{grouped, quantity};

/// The default bank, in buy-ins.
const BANK_BUY_INS: u64 = 1_000;

/// The host's chips.
#[derive(Clone, Copy)]
pub(super) struct Funds {
    /// Those in the account and in the previous night's bank.
    pub(super) free: u64,
    /// Those that the current invitation holds, which only the next one can use.
    pub(super) escrow: u64,
}

/// The table of a new night.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) rules: Rules,
    pub(super) bank: u64,
    /// The largest bank that leaves enough for the buy-ins.
    pub(super) max_bank: u64,
}

impl Plan {
    /// Fails if the host cannot afford the night, or if nobody could bet.
    pub(super) fn new(
        host: &Host,
        link: &GroupTerms,
        house: &HouseRules,
        funds: Funds,
    ) -> Result<Self, Usage> {
        let mut rules = house.rules.clone();
        let budget = link.buy_in.saturating_mul(u64::from(link.places) + u64::from(host.bots));
        let max_bank = funds.free.checked_sub(budget.saturating_sub(funds.escrow));
        let smallest = rules.limits.sides.min.0.saturating_mul(LONGEST_ODDS * SIDE_BET_DIVISOR);
        let usual = link.buy_in.saturating_mul(BANK_BUY_INS).max(smallest);
        let bank = host.bank.unwrap_or_else(|| usual.min(max_bank.unwrap_or(0) / 2));
        let Some(max_bank) = max_bank.filter(|most| (1..=*most).contains(&bank)) else {
            return Err(Usage(format!(
                "you have {}, but the buy-ins need {} and the bank {}: lower --buy-in, \
                 --players or --bank",
                quantity(funds.free.saturating_add(funds.escrow), "chip"),
                grouped(budget),
                grouped(host.bank.unwrap_or(usual)),
            )));
        };
        check_buy_in(link.buy_in, &rules, "raise --buy-in, or lower --min")?;
        let minimum = rules.limits.line.min.0;
        if bank < minimum {
            return Err(Usage(format!(
                "a bank of {} cannot pay the minimum bet of {}: raise --bank, or lower --min",
                quantity(bank, "chip"),
                grouped(minimum)
            )));
        }
        if !house.is_exact {
            limit_winnings(&mut rules.limits, bank);
            if rules.max_seats == Rules::default().max_seats {
                rules.max_seats = Rules::MAX_SEATS;
            }
        }
        Ok(Self { rules, bank, max_bank })
    }

    /// Whether a table with `limits` lets a long shot win more than this plan does.
    pub(super) fn is_exceeded_by(&self, mut limits: Limits) -> bool {
        let mut own = self.rules.limits;
        let mut pairs = long_shots(&mut limits).into_iter().zip(long_shots(&mut own));
        pairs.any(|((theirs, _), (own, _))| theirs.max_win > own.max_win)
    }

    /// Adds the limits of a tournament, if one starts with `chips`.
    pub(super) fn limited(mut self, chips: Option<u64>) -> Self {
        if let Some(chips) = chips {
            self.rules = fair_rules(self.rules, chips);
        }
        self
    }
}

/// Refuses the options of `host` that the limits of a tournament with `chips` would override.
pub(super) fn check_tournament(host: &Host, rules: &Rules, chips: u64) -> Result<(), Usage> {
    let limited = fair_rules(rules.clone(), chips);
    let most = limited.limits.line.max.0;
    if host.house.max.is_some_and(|max| max > most) {
        return Err(Usage(format!(
            "a tournament with a buy-in of {} takes bets of up to {}: omit --max, or lower it",
            grouped(chips),
            grouped(most)
        )));
    }
    if host.house.odds.is_some() && limited.odds != rules.odds {
        let text =
            "a tournament allows odds of 2x on 4 and 10, and 0.5x on other points: omit --odds";
        return Err(Usage(text.into()));
    }
    Ok(())
}

/// Refuses a buy-in with which nobody could bet. A link without chips is for members who have some.
pub(crate) fn check_buy_in(buy_in: u64, rules: &Rules, advice: &str) -> Result<(), Usage> {
    let minimum = rules.limits.line.min.0;
    if (1..minimum).contains(&buy_in) {
        return Err(Usage(format!("{}: {advice}", small_buy_in(buy_in, minimum))));
    }
    Ok(())
}

/// Returns the reasons why some of `players` could not play with this buy-in at a table.
pub(crate) fn obstacles(buy_in: u64, players: u64, rules: &Rules, bank: u64) -> Vec<String> {
    let minimum = rules.limits.line.min.0;
    let seats = u64::from(rules.max_seats);
    let mut obstacles = Vec::new();
    if buy_in < minimum {
        let problem = small_buy_in(buy_in, minimum);
        obstacles.push(format!("{problem}, so new players need chips from elsewhere"));
    }
    if players > seats {
        obstacles.push(format!(
            "the table has {seats} seats for up to {players} players, so some must wait for a seat"
        ));
    }
    if bank < minimum.saturating_mul(players.min(seats)) {
        obstacles.push(format!(
            "a bank of {} cannot pay the minimum bet of {} to every player; add chips with \
             `bitcraps table fund`",
            quantity(bank, "chip"),
            grouped(minimum)
        ));
    }
    obstacles
}

fn small_buy_in(buy_in: u64, minimum: u64) -> String {
    format!("a buy-in of {} is below the minimum bet of {}", grouped(buy_in), grouped(minimum))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Bet, Chips, Dice, Moment, Player, RollTicket, Table};
    use bitcraps_store::data_dir::DataDir;
    use clap::Parser;

    use super::*;
    use crate::cli::house_rules::house_rules;
    use crate::cli::night::start::long_shots::without_additions;
    use crate::cli::night::start::{SUPPLY, first_terms};

    const PLAYER: Player = Player([2; 32]);

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        host: Host,
    }

    fn options(line: &str) -> Host {
        Line::parse_from(["host"].into_iter().chain(line.split_whitespace())).host
    }

    fn plan(line: &str) -> Result<Plan, Usage> {
        let host = options(line);
        let home = tempfile::tempdir().unwrap();
        let link = first_terms(&host, &DataDir::new(home.path()));
        let funds = Funds { free: SUPPLY.0, escrow: 0 };
        if host.tournament.is_some() {
            check_tournament(&host, &house(line).rules, link.buy_in)?;
        }
        Plan::new(&host, &link, &house(line), funds)
    }

    fn house(line: &str) -> HouseRules {
        let options = options(line).house;
        HouseRules::choose(HouseRules::named(&options).unwrap(), None, &options).unwrap()
    }

    /// Returns a table before its first roll, and one with a point.
    fn tables(rules: &Rules, bank: u64) -> [Table; 2] {
        let start = Moment::default();
        let mut new = Table::open(rules.clone(), Player([1; 32]), Chips(bank), start).unwrap();
        new.sit(PLAYER).unwrap();
        let mut point = new.clone();
        let round = point.round();
        point.bet(PLAYER, round, Bet::Pass, rules.limits.line.min, start).unwrap();
        point.ready(PLAYER, round).unwrap();
        let later = point.betting_until().unwrap_or(start);
        point.roll(Some(PLAYER), round, later, RollTicket::default()).unwrap();
        point.settle(Dice::new(2, 2).unwrap(), later);
        [new, point]
    }

    /// Returns an upper bound on the reserve for any bets of one player with `chips`. Reserves are
    /// subadditive, so the bets that reserve most per chip are the worst case.
    fn worst_reserve(rules: &Rules, bank: u64, chips: u64) -> u64 {
        // Odds are not among the choices, for lack of a flat bet. They pay at most 6 to 1.
        let mut offers = vec![(None, chips, 6 * chips)];
        for table in tables(rules, bank) {
            for (bet, choice) in table.choices(PLAYER, Chips(chips)) {
                let Ok(choice) = choice else { continue };
                if offers.iter().any(|(known, ..)| *known == Some(bet)) {
                    continue;
                }
                let mut after = table.clone();
                after.bet(PLAYER, table.round(), bet, choice.maximum, Moment::default()).unwrap();
                offers.push((Some(bet), choice.maximum.0, after.reserve().0 - table.reserve().0));
            }
        }
        offers.sort_by(|one, other| (other.2 * one.1).cmp(&(one.2 * other.1)));
        let mut left = chips;
        let mut total = 0;
        for (_, stake, reserve) in offers {
            let spent = stake.min(left);
            left -= spent;
            total += (reserve * spent).div_ceil(stake);
        }
        total
    }

    #[test]
    fn five_buy_ins_cannot_reserve_half_of_the_default_bank() {
        assert!(worst_reserve(&Rules::default(), 500_000, 500) >= 499_500, "unlimited, one can");
        for buy_in in [25, 100, 500, 1_000, 10_000, 40_000] {
            for house in ["", "--min 5", "--min 25 --odds 10x", "--max 200", "--rules crapless"] {
                let Plan { rules, bank, .. } = plan(&format!("--buy-in {buy_in} {house}")).unwrap();
                let worst = worst_reserve(&rules, bank, 5 * buy_in);
                assert!(worst < bank / 2, "--buy-in {buy_in} {house}: {worst} of {bank}");
            }
        }
    }

    #[test]
    fn limits_leave_every_bet_open_at_its_minimum() {
        for line in ["", "--buy-in 25 --min 25", "--min 5 --bank 10,000"] {
            let Plan { rules, bank, .. } = plan(line).unwrap();
            let open = |rules: &Rules| {
                let [table, _] = tables(rules, bank);
                let choices = table.choices(PLAYER, Chips(1_000));
                choices.map(|(bet, choice)| (bet, choice.is_ok())).collect::<Vec<_>>()
            };
            assert_eq!(open(&rules), open(&house_rules(&options(line).house).unwrap()), "{line}");
        }
    }

    #[test]
    fn rules_file_is_used_as_it_is() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "{}").unwrap();
        let line = format!("--rules {}", file.path().display());
        assert_eq!(plan(&line).unwrap().rules, Rules::default());
    }

    #[test]
    fn what_a_plan_adds_is_no_house_rule() {
        let with_limits = plan("--min 5 --bank 20,000").unwrap().rules;
        assert_eq!(without_additions(&with_limits), house("--min 5").rules);
        for table in [with_limits, house("--min 5").rules] {
            let lines = ["--min 5", "--min 5 --buy-in 7", "--min 5 --betting-time 9"];
            assert_eq!(lines.map(|line| house(line).are_those_of(&table)), [true, true, false]);
        }
    }

    #[test]
    fn terms_that_exclude_players_are_refused_or_reported() {
        for (line, advice) in [
            ("--buy-in 100 --min 500", "raise --buy-in"),
            ("--tournament --buy-in 500 --max 100", "up to 75: omit --max"),
            ("--tournament --odds 10x", "omit --odds"),
            ("--bank 10 --min 25", "raise --bank"),
            ("--buy-in 20,000,000", "lower --buy-in"),
            ("--bank 100,000,000", "lower --buy-in, --players or --bank"),
        ] {
            let refusal = plan(line).unwrap_err().to_string();
            assert!(refusal.contains(advice), "{line}: {refusal}");
        }
        assert!(plan("--tournament --min 5 --max 100 --odds 0x").is_ok());
        let Plan { rules, bank, .. } = plan("--min 5").unwrap();
        let count = |buy_in, players, bank| obstacles(buy_in, players, &rules, bank).len();
        assert_eq!(count(5, 32, 160), 0);
        assert_eq!([count(4, 32, bank), count(5, 33, bank), count(5, 32, 159)], [1; 3]);
    }
}
